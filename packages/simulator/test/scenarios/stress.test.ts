// @module-tag nightly
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { nodeNames, RandomSource, type Scenario, type Step } from '../../src/index.js';
import { Simulation } from '../../src/run/simulation.js';
import { eventsOf, play } from '../runs.js';

test('100 nodes lose half of all packets for 30 s, and no live member fails', () => {
  const result = play(
    {
      name: 'half of the packets',
      nodes: 100,
      steps: [{ atMs: 20_000, do: 'network', network: { loss: 0.5 }, forMs: 30_000 }],
      runMs: 60_000,
      record: ['member-failed'],
    },
    1,
  );

  expect(eventsOf(result, 'member-failed')).toEqual([]);
});

test('100 nodes, 10% of which restart each minute, get all events without memory growth', () => {
  const names = nodeNames(100);
  const random = new RandomSource(1);
  const firstMs = 60_000;
  const endMs = firstMs + 10 * 60_000;
  const steps: Step[] = [];
  for (let atMs = firstMs; atMs < endMs; atMs += 6_000) {
    steps.push({ atMs, do: 'restart', node: random.pick(names) });
    steps.push({ atMs, do: 'event', node: random.pick(names), name: `event at ${atMs}` });
  }
  let deliveries = 0;
  const scenario = { name: 'churn', nodes: 100, runMs: endMs, record: [] };
  const simulation = new Simulation(scenario, 1, {
    delivery: ({ atMs, name }) => {
      if (atMs - Number(name.replace('event at ', '')) < 500) deliveries += 1;
    },
  });

  simulation.start();
  simulation.plan(steps);
  simulation.runUntil(firstMs + 5 * 60_000);
  const heapBefore = heapMiB();
  simulation.runUntil(endMs);

  expect(simulation.checks.violations).toEqual([]);
  expect(deliveries).toBeGreaterThan(0.99 * names.length * (steps.length / 2));
  expect(heapMiB()).toBeLessThan(1.1 * heapBefore);
});

/** Returns the heap usage after garbage collection. */
function heapMiB(): number {
  setFlagsFromString('--expose-gc');
  const collectGarbage: () => void = runInNewContext('gc');
  collectGarbage();
  return process.memoryUsage().heapUsed / 1024 ** 2;
}

/**
 * Counts how often healthy members are reported as failed while some other members receive nothing
 * for 10 s at a time.
 */
function falseFailures(swim: Scenario['swim'], seed: number): number {
  const nodes = 60;
  const slow = nodeNames(nodes).slice(0, 10);
  const steps = slow.flatMap((node, index) =>
    Array.from(
      { length: 8 },
      (_, round): Step => ({
        atMs: 20_000 + round * 15_000 + index * 500,
        do: 'cut',
        from: 'all',
        to: [node],
        forMs: 10_000,
      }),
    ),
  );
  const result = play(
    { name: 'slow members', nodes, steps, runMs: 150_000, settleMs: 0, ...(swim && { swim }) },
    seed,
  );
  // Don't count the slow members themselves, since reporting them as failed is correct.
  return eventsOf(result, 'member-failed').filter(({ member }) => !slow.includes(member)).length;
}

test('slow members cause at least 20 times fewer false failures with all parts of Lifeguard', () => {
  const without = { awarenessMaxMultiplier: 1, suspicionMaxTimeoutMult: 1 };

  const some = falseFailures({}, 1) + falseFailures({}, 2) + falseFailures({}, 3);
  expect(some / 3).toBeLessThan(falseFailures(without, 1) / 20);
});
