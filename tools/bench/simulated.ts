import { nodeNames, type Step, simulate } from '@tserf/simulator';
import type { Benchmark, Figure } from './figures.ts';

const sizes = [5, 16, 40, 100, 300];
const losses = [0, 0.05, 0.25];
const events = 40;
const firstMs = 20_000;
const everyMs = 1_000;

/**
 * Measures event propagation in the simulator. The baseline gossips only at fixed intervals, as
 * Serf does.
 */
export const simulated: Benchmark = async () =>
  sizes.flatMap((nodes) =>
    losses.map((loss): Figure => {
      const lost = loss === 0 ? '' : `, ${100 * loss} % packet loss`;
      return {
        what: `simulated: event propagation to ${nodes} nodes${lost}`,
        unit: 'ms',
        against: 'fixed intervals',
        base: lastMs(nodes, loss, true),
        tserf: lastMs(nodes, loss, false),
      };
    }),
  );

/** Returns the time that each event took to reach the last node. */
function lastMs(nodes: number, loss: number, disableBursts: boolean): number[] {
  const names = nodeNames(nodes);
  const sentMs = Array.from({ length: events }, (_, index) => firstMs + index * everyMs);
  const steps = sentMs.map((atMs, index): Step => {
    const node = names[(7 * index) % nodes] ?? '';
    return { atMs, do: 'event', node, name: `event-${index}` };
  });
  const { deliveries } = simulate(
    {
      name: 'spread',
      nodes,
      network: { loss },
      serf: { disableBursts },
      steps,
      record: [],
      runMs: firstMs + events * everyMs + 40_000,
      settleMs: 0,
    },
    1,
  );
  return sentMs.map((atMs, index) => {
    const received = deliveries.filter(({ name }) => name === `event-${index}`);
    return Math.max(...received.map((delivery) => delivery.atMs)) - atMs;
  });
}
