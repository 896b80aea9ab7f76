import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { after, maxDelayMs } from '../../src/common/timer.js';

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

test('a delay of a month fires after a month', () => {
  const month = 31 * 24 * 3_600_000;
  const run = vi.fn();

  after(month, run);

  vi.advanceTimersByTime(month - 1);
  expect(run).not.toHaveBeenCalled();
  vi.advanceTimersByTime(1);
  expect(run).toHaveBeenCalledTimes(1);
});

test.each([maxDelayMs - 1, maxDelayMs, maxDelayMs + 1, 3 * maxDelayMs + 7])(
  'a delay of %d ms is accurate to the millisecond',
  (delayMs) => {
    const run = vi.fn();

    after(delayMs, run);

    vi.advanceTimersByTime(delayMs - 1);
    expect(run).not.toHaveBeenCalled();
    vi.advanceTimersByTime(1);
    expect(run).toHaveBeenCalledTimes(1);
  },
);

test('an infinite delay never fires, and a negative one fires immediately', () => {
  const never = vi.fn();
  const now = vi.fn();

  after(Number.POSITIVE_INFINITY, never);
  after(-5, now);

  vi.advanceTimersByTime(10 * maxDelayMs);
  expect(never).not.toHaveBeenCalled();
  expect(now).toHaveBeenCalledTimes(1);
});

test('a canceled long timer never fires', () => {
  const run = vi.fn();
  const timer = after(2 * maxDelayMs, run);

  vi.advanceTimersByTime(maxDelayMs + 1);
  timer.cancel();
  timer.cancel();

  vi.advanceTimersByTime(2 * maxDelayMs);
  expect(run).not.toHaveBeenCalled();
});

test('rejects a delay of NaN', () => {
  expect(() => after(Number.NaN, () => undefined)).toThrow(RangeError);
});
