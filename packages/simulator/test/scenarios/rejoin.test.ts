// @module-tag nightly
import { expect, test } from 'vitest';
import { nodeNames, type Scenario, type Step } from '../../src/index.js';
import { play, seedsFrom, witnesses } from '../runs.js';

test('after a leave a node is alive on all members within 5 s at a new address', () => {
  for (const seed of seedsFrom(1, 5)) {
    const result = play(returning({ atMs: 10_000, do: 'leave', node: 'n5' }), seed);

    expect(result.agreedAfterMs).toBeLessThanOrEqual(5_000);
  }
});

test.each(['same', 'new'] as const)(
  'after a crash a node is alive on all members within 5 s at its %s address',
  (address) => {
    for (const seed of seedsFrom(1, 5)) {
      const result = play(returning({ atMs: 10_000, do: 'crash', node: 'n5' }, address), seed);

      expect(result.agreedAfterMs).toBeLessThanOrEqual(5_000);
    }
  },
);

test('a container that crashes and restarts immediately at a new address is alive as soon as its failure is detected', () => {
  for (const seed of seedsFrom(1, 5)) {
    const steps: Step[] = [
      { atMs: 10_000, do: 'crash', node: 'n5' },
      { atMs: 11_000, do: 'start', node: 'n5', address: 'new' },
    ];
    const result = play({ name: 'a new container', nodes: 10, steps, runMs: 11_000 }, seed);

    expect(result.agreedAfterMs).toBeLessThanOrEqual(15_000);
  }
});

/**
 * Builds a scenario in which `n5` stops and restarts 20 s later. The time to convergence is
 * measured from the restart.
 */
function returning(goes: Step, address: 'same' | 'new' = 'new'): Scenario {
  return {
    name: `back on ${address} address`,
    nodes: 10,
    steps: [goes, { atMs: 30_000, do: 'start', node: 'n5', address }],
    runMs: 30_000,
  };
}

test('after a mass restart all nodes are alive, even though members list them as dead with higher incarnations', () => {
  for (const seed of seedsFrom(1, 5)) {
    const scenario: Scenario = {
      name: 'a mass restart',
      nodes: 20,
      steps: nodeNames(20)
        .slice(4)
        .flatMap((node): Step[] => [
          // Pause the node so that it has to refute a suspicion. Its incarnation is then higher
          // than the one it will restart with.
          { atMs: 10_000, do: 'pause', node, forMs: 3_000 },
          { atMs: 25_000, do: 'crash', node },
          { atMs: 120_000, do: 'start', node },
        ]),
      runMs: 120_000,
    };

    const result = play(scenario, seed);

    expect(witnesses(result, 'member-failed', 'n20').length).toBeGreaterThanOrEqual(4);
    expect(result.agreedAfterMs).toBeLessThan(10_000);
  }
});
