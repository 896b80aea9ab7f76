import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { UndecidedError, waitForVerdict } from '../../src/setup-server/verdict.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const states = {
  starting: { text: 'deploy is starting', isPending: true },
  failing: { text: 'shop is down', isPending: false },
  healthy: { result: 'healthy' },
};

/** Resolves to the result or the error, with a timeout of ten minutes. */
async function verdictOf(stateAt: (second: number) => keyof typeof states) {
  const startMs = performance.now();
  const seconds = () => Math.floor((performance.now() - startMs) / 1_000);
  const said: string[] = [];
  const verdict = waitForVerdict(async () => states[stateAt(seconds())], {
    timeoutMs: 600_000,
    say: (line) => said.push(line),
  }).catch((error) => error);
  await vi.runAllTimersAsync();
  return { verdict: await verdict, seconds: seconds(), said };
}

test('a slow start is waited for, also if a short failure follows it', async () => {
  const { verdict, said } = await verdictOf((second) => {
    if (second < 300) return 'starting';
    return second < 330 ? 'failing' : 'healthy';
  });

  expect(verdict).toBe('healthy');
  expect(said).toEqual(['waiting, because deploy is starting', 'waiting, because shop is down']);
});

test('a start that outlasts the timeout is undecided', async () => {
  const { verdict, seconds } = await verdictOf(() => 'starting');

  expect(verdict).toBeInstanceOf(UndecidedError);
  expect(verdict.message).toMatch(/deploy is starting.*-timeout/);
  expect(seconds).toBe(600);
});

test.each([
  ['lasts', () => 'failing' as const, 60],
  ['alternates with restarts', (second: number) => (second % 2 ? 'starting' : 'failing'), 120],
])('a failure that %s is a verdict', async (_, stateAt, expected) => {
  const { verdict, seconds } = await verdictOf(stateAt);

  expect(verdict).not.toBeInstanceOf(UndecidedError);
  expect(verdict.message).toBe('shop is down');
  expect(seconds).toBe(expected);
});
