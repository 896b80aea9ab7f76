import { expect, onTestFinished, test, vi } from 'vitest';
import { throttleWeights } from '../../src/load-balancer/throttle-weights.js';

test('weight changes wait for the interval, but server changes and retries do not', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const apply = vi.fn(async () => true);
  const target = throttleWeights({ name: 'nginx', intervalMs: 10_000, apply }, 60_000);
  const set = (...weights: number[]) =>
    target.apply(
      weights.map((weight, port) => ({ name: `web-${port}`, host: '10.0.0.1', port, weight })),
      new AbortController().signal,
    );

  expect(await set(1, 1)).toBe(true);
  vi.advanceTimersByTime(59_000);
  expect(await set(1, 2)).toBe(false);
  vi.advanceTimersByTime(1_000);
  expect(await set(1, 2)).toBe(true);
  expect(await set(1)).toBe(true);
  expect(await set(1, 2)).toBe(true);

  apply.mockRejectedValueOnce(new Error('the reload failed'));
  await expect(set(1)).rejects.toThrow();
  expect(await set(1, 2)).toBe(true);
});
