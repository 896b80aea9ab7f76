import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Watchdog } from '../../../src/engine/thread/watchdog.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Blocks a thread for a while, starting at 0, and returns each change of state with its time. */
function changesWhileBlocked(limitMs: number, blockedMs: number): string[] {
  const startMs = Date.now();
  const changes: string[] = [];
  const watchdog = new Watchdog(limitMs, {
    ping() {},
    changed: (state) => changes.push(`${state} at ${Date.now() - startMs}`),
  });
  vi.advanceTimersByTime(blockedMs);
  watchdog.pong();
  return changes;
}

test.each([
  [5_000, 5_900, []],
  [5_000, 9_000, ['blocked at 6000', 'running at 9000']],
  [5_000, 60_000, ['blocked at 6000', 'hung at 16000', 'running at 60000']],
  [500, 1_000, ['blocked at 600', 'running at 1000']],
  [30_000, 40_000, ['hung at 31000', 'running at 40000']],
])('with a limit of %i ms, a thread that is blocked for %i ms is %j', (limitMs, ms, changes) => {
  expect(changesWhileBlocked(limitMs, ms)).toEqual(changes);
});

test('a thread that answers every ping late, but within the limit, is never blocked', () => {
  const changed = vi.fn();
  const watchdog: Watchdog = new Watchdog(5_000, {
    ping: () => void setTimeout(() => watchdog.pong(), 4_500),
    changed,
  });

  vi.advanceTimersByTime(60_000);

  expect(changed).not.toHaveBeenCalled();
});
