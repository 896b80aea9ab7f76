import { expect, onTestFinished, test, vi } from 'vitest';
import { Watchdog } from '../../../src/engine/thread/watchdog.js';

test('a thread counts as hung from 15 s after an unanswered ping until it answers', () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const host = { ping: vi.fn(), setHung: vi.fn() };
  const watchdog = new Watchdog(host);

  vi.advanceTimersByTime(19_000);
  watchdog.pong();
  expect(host.setHung).not.toHaveBeenCalled();

  vi.advanceTimersByTime(60_000);
  watchdog.pong();
  expect(host.setHung.mock.calls).toEqual([[true], [false]]);
  expect(host.ping).toHaveBeenCalledTimes(2);
});
