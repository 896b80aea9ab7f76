import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { askMembers, outputsOf } from '../src/calls/ask-members.js';
import type { Reply } from '../src/calls/send.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const thousand = Array.from({ length: 1_000 }, (_, index) => `${index}`);
const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/** Members that reply after 10 ms, once they have missed as many queries as `misses` says. */
function network(misses: (name: string) => number) {
  const queries: (readonly string[])[] = [];
  async function* ask(nodes: readonly string[]) {
    const earlier = (name: string) => queries.filter((query) => query.includes(name)).length;
    const replying = nodes.filter((name) => earlier(name) >= misses(name));
    queries.push(nodes);
    await pause(10);
    for (const from of replying) yield { from };
    if (replying.length < nodes.length) await pause(3_000);
  }
  return { ask, queries };
}

test('asks only the silent members again, and reports those that stay silent', async () => {
  const { ask, queries } = network(Number);
  const asking = askMembers(['2', '1', '0', '1'], ask, { tries: 2 });
  await vi.runAllTimersAsync();
  const { replies, silent } = await asking;
  expect(queries.map(String)).toEqual(['2,1,0', '2,1']);
  expect([...replies.keys()]).toEqual(['1', '0']);
  expect(silent).toEqual(['2']);
});

test('the number of tries can differ between members', async () => {
  const { ask, queries } = network(() => 9);
  const asking = askMembers(['0', '1', '2'], ask, { tries: Number });
  await vi.runAllTimersAsync();
  expect((await asking).silent).toEqual(['0', '1', '2']);
  expect(queries.map(String)).toEqual(['1,2', '2']);
});

test('waits for 256 members at a time, and scattered silence costs one timeout', async () => {
  const { ask, queries } = network((name) => (Number(name) % 50 === 0 ? 9 : 0));
  const startMs = Date.now();
  const asking = askMembers(thousand, ask, { tries: 1 });
  await vi.advanceTimersByTimeAsync(5);
  expect(queries.map(({ length }) => length)).toEqual([64, 64, 64, 64]);
  await vi.runAllTimersAsync();
  expect((await asking).replies.size).toBe(980);
  expect(Date.now() - startMs).toBeLessThan(3_200);
});

test('ignores a second reply, and one from a member that was not asked', async () => {
  async function* ask() {
    yield* ['stranger', 'a', 'a'].map((from, index) => ({ from, index }));
  }
  const { replies } = await askMembers(['a'], ask, { tries: 1 });
  expect([...replies.values()]).toEqual([{ from: 'a', index: 1 }]);
});

test('a query that cannot be sent is an error, and nothing more is sent', async () => {
  const ask = vi.fn((): AsyncIterable<{ from: string }> => {
    throw new Error('permission denied');
  });
  await expect(askMembers(thousand, ask, { tries: 2 })).rejects.toThrow('permission denied');
  expect(ask).toHaveBeenCalledOnce();
});

test('an error leaves the output unknown, as silence does, but a missing plugin does not', () => {
  const list: Reply<number>[] = [
    { from: 'a', status: 'ok', output: 1, bytes: new Uint8Array() },
    { from: 'b', status: 'error', code: 'BUSY', message: 'too many calls' },
    { from: 'c', status: 'error', code: 'NO_PLUGIN', message: 'no plugin' },
  ];
  const replies = new Map(list.map((reply) => [reply.from, reply]));
  const { outputs, unknown } = outputsOf({ replies, silent: ['d'] });
  expect(Object.fromEntries(outputs)).toEqual({ a: 1 });
  expect(Object.fromEntries(unknown)).toEqual({ b: 'too many calls', d: 'no response' });
});
