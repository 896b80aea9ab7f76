import { JoinError } from '@tserf/core';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { JoiningAgent } from '../../src/discovery/providers/join-listed.js';
import { retryJoin } from '../../src/discovery/retry-join.js';

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

test.each([
  { interval: 30, limit: 2, pauses: [1, 2, 4, 8, 16, 30, 30] },
  { interval: 3, limit: 1, pauses: [1, 2, 3] },
  { interval: 1, limit: 3, pauses: [1, 1, 1] },
])(
  'retries happen after $pauses seconds, with an interval of $interval s and a limit of $limit',
  async ({ interval, limit, pauses }) => {
    const attempts: number[] = [];
    const agent = {
      log: () => undefined,
      join: () => {
        attempts.push(Date.now());
        return Promise.reject(new JoinError(['connection refused']));
      },
    } as unknown as JoiningAgent;

    const end = retryJoin(
      agent,
      {
        retryJoin: ['10.0.0.1'],
        retryIntervalMs: 1_000 * interval,
        retryMaxAttempts: limit,
        replayOnJoin: false,
      },
      new AbortController().signal,
    );
    await vi.advanceTimersByTimeAsync(200_000);

    expect(await end).toBe('gave up');
    expect(attempts.slice(1).map((atMs, index) => atMs - (attempts[index] ?? 0))).toEqual(
      pauses.map((seconds) => 1_000 * seconds),
    );
  },
);
