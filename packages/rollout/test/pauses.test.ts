import { getEventListeners } from 'node:events';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { orTimeout, type RolloutHost } from '../src/host/host.js';
import { pausesUntil } from '../src/plugin/pauses.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test('work that finishes in time leaves no timer behind', async () => {
  const host = { pause: pausesUntil(new AbortController().signal) } as RolloutHost;

  expect(await orTimeout(host, 10_000, Promise.resolve('done'))).toBe('done');
  await expect(orTimeout(host, 10_000, Promise.reject(new Error('no')))).rejects.toThrow('no');

  expect(vi.getTimerCount()).toBe(0);
});

test('pauses share one listener, and all reject when the plugin stops', async () => {
  const stopping = new AbortController();
  const pause = pausesUntil(stopping.signal);
  const pauses = Promise.allSettled([pause(1_000), pause(2_000)]);
  expect(getEventListeners(stopping.signal, 'abort')).toHaveLength(1);

  stopping.abort();

  expect(await pauses).toMatchObject([{ status: 'rejected' }, { status: 'rejected' }]);
  expect(vi.getTimerCount()).toBe(0);
});
