import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Engine } from '../../../src/engine/engine.js';
import type { EngineNotice, EngineOptions } from '../../../src/engine/protocol.js';
import { gatherMs } from '../../../src/engine/thread/load-meter.js';
import { EngineServer } from '../../../src/engine/thread/serve.js';
import { settled } from '../recorder-world.js';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

/** Returns a function that emits events at a fixed interval, and resolves to the batch sizes. */
async function startServer() {
  let notify = (_: EngineNotice) => {};
  vi.spyOn(Engine, 'start').mockImplementation(async (_, listener) => {
    notify = listener.notify;
    return { metrics: { observe() {} } } as unknown as Engine;
  });
  const sizes: number[] = [];
  const server = new EngineServer({
    post(batch) {
      sizes.push(batch.length);
      server.receive([{ type: 'received', batches: 1 }]);
    },
    close() {},
  });
  server.receive([{ type: 'start', options: {} as EngineOptions }]);
  return async (type: 'user' | 'query', count: number, intervalMs: number) => {
    for (let sent = 0; sent < count; sent += 1) {
      vi.advanceTimersByTime(intervalMs);
      await settled();
      notify({ type: 'event', event: { type, name: 'test', payload: undefined } } as EngineNotice);
      await settled();
    }
    return sizes.splice(0);
  };
}

test('events at 500 per second reach the application one by one, without delay', async () => {
  const emit = await startServer();

  expect(await emit('user', 100, 2)).toEqual(Array(100).fill(1));
});

test('events at 10,000 per second are batched, until the load ends', async () => {
  const emit = await startServer();
  await emit('user', 200, 0.1);

  expect((await emit('user', 1_000, 0.1)).length).toBeLessThan(25);

  await emit('user', 1, 2 * gatherMs);
  expect(await emit('user', 5, 1)).toEqual([1, 1, 1, 1, 1]);
});

test('a query is never delayed', async () => {
  const emit = await startServer();

  expect(await emit('query', 200, 0.1)).toEqual(Array(200).fill(1));
});
