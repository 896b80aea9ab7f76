import { expect, test, vi } from 'vitest';
import { describeFailure, type Scenario, type Step, simulate } from '../../src/index.js';
import { eventsOf, play } from '../runs.js';

// Use a long timeout, because simulations are CPU-bound and run slowly on a busy machine.
vi.setConfig({ testTimeout: 400_000 });

function five(steps: readonly Step[], changes: Partial<Scenario> = {}): Scenario {
  return { name: 'five nodes', nodes: 5, profile: 'local', steps, runMs: 20_000, ...changes };
}

test('failing to converge in time violates an invariant, and the message says how to reproduce the run', () => {
  const scenario = five([{ atMs: 19_999, do: 'crash', node: 'n2', silent: true }], {
    settleMs: 500,
  });

  const result = simulate(scenario, 7);

  expect(result.violations.map(({ rule }) => rule)).toEqual(['disagreement']);
  expect(result.agreedAfterMs).toBeUndefined();
  expect(describeFailure(result)).toMatch(/view of n2, which is gone: alive[\s\S]*simulator -- 7$/);
});

test('faults end with the run: cuts are repaired and paused nodes are resumed', () => {
  const steps: Step[] = [
    { atMs: 8_000, do: 'cut', from: ['n1'], to: 'all' },
    { atMs: 8_000, do: 'pause', node: 'n2' },
    { atMs: 8_000, do: 'network', network: { loss: 1 } },
  ];

  const result = play(five(steps), 1);

  expect(result.network.lost).toBeGreaterThan(0);
  expect(result.agreedAfterMs).toBeGreaterThan(0);
});

test('a long pause loses the packets that do not fit into the socket buffer', {
  tags: ['ci'],
}, () => {
  const calm = play(five([], { settleMs: 0, runMs: 2_400_000 }), 1);
  const flooded = play(
    five([{ atMs: 10_000, do: 'pause', node: 'n2' }], {
      runMs: 2_400_000,
      // Keep suspicions from expiring during the test, so that the other nodes keep sending
      // packets.
      swim: { suspicionMult: 10_000 },
    }),
    1,
  );

  expect(calm.network.overflowed).toBe(0);
  expect(flooded.network.overflowed).toBeGreaterThan(0);
});

test('delayed packets cause no failures if the delay is shorter than a suspicion', () => {
  const steps: Step[] = [{ atMs: 8_000, do: 'latePackets', node: 'n3', byMs: 900 }];

  const result = play(five(steps, { profile: 'lan', runMs: 60_000 }), 1);

  expect(eventsOf(result, 'member-failed')).toEqual([]);
});

test('a cut that reports send errors starts the indirect probes immediately', () => {
  const cut = (sendErrors: boolean): Scenario =>
    five([{ atMs: 8_000, do: 'cut', from: ['n1'], to: ['n2'], sendErrors }], { settleMs: 0 });

  const withErrors = play(cut(true), 1);
  const withoutErrors = play(cut(false), 1);

  expect(withErrors.hash).not.toBe(withoutErrors.hash);
  expect(eventsOf(withErrors, 'member-failed')).toEqual([]);
});
