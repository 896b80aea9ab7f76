// @module-tag nightly
import { expect, test } from 'vitest';
import { nodeNames, type Scenario, type Step } from '../../src/index.js';
import { eventsOf, median, play } from '../runs.js';

/** When the events start. Gossip about the joins has died down by then. */
const firstMs = 20_000;

interface Spread {
  /** For each event, the time until the last node received it, sorted in ascending order. */
  readonly lastMs: readonly number[];
  /** The number of deliveries that are missing. */
  readonly missed: number;
  /** The number of packets that all nodes sent during the run. */
  readonly packets: number;
}

/** Sends events from different nodes, and measures how they spread. */
function spread(
  scenario: Partial<Scenario> & { readonly nodes: number },
  { events = 50, everyMs = 1_000 } = {},
): Spread {
  const names = nodeNames(scenario.nodes);
  const steps = Array.from(
    { length: events },
    (_, index): Step => ({
      atMs: firstMs + index * everyMs,
      do: 'event',
      node: names[(7 * index) % names.length] ?? '',
      name: `event-${index}`,
    }),
  );
  const result = play(
    {
      name: 'spread',
      record: [],
      runMs: firstMs + events * everyMs + 2_000,
      settleMs: 0,
      ...scenario,
      steps: [...steps, ...(scenario.steps ?? [])],
    },
    1,
  );
  const last = new Map<string, number>();
  for (const { name, atMs } of result.deliveries) last.set(name, atMs);
  const lastMs = [...last].map(
    ([name, atMs]) => atMs - (firstMs + Number(name.replace('event-', '')) * everyMs),
  );
  return {
    lastMs: lastMs.sort((one, other) => one - other),
    missed: events * names.length - result.deliveries.length,
    packets: result.network.sent,
  };
}

const p95 = ({ lastMs }: Spread) => lastMs[Math.ceil(0.95 * lastMs.length) - 1] ?? Number.NaN;

test.each([16, 40, 100])(
  'an event reaches the last of %i nodes within milliseconds, even with packet loss',
  (nodes) => {
    const calm = spread({ nodes });
    const lossy = spread({ nodes, network: { loss: 0.05 } });
    const bad = spread({ nodes, network: { loss: 0.25 } });

    expect([calm.missed, lossy.missed, bad.missed]).toEqual([0, 0, 0]);
    expect(median(calm.lastMs)).toBeLessThan(15);
    expect(median(lossy.lastMs)).toBeLessThan(15);
    expect(p95(bad)).toBeLessThan(60);
  },
);

test('bursts need no more packets than waiting for the gossip intervals', () => {
  const atIntervals: Partial<Scenario> = { serf: { disableBursts: true } };
  const idlePackets = (options: Partial<Scenario>) =>
    spread({ nodes: 40, runMs: 72_000, ...options }, { events: 0 }).packets;

  const waiting = spread({ nodes: 40, ...atIntervals });
  const immediate = spread({ nodes: 40 });

  expect(median(waiting.lastMs)).toBeGreaterThan(300);
  expect(immediate.packets - idlePackets({})).toBeLessThan(
    waiting.packets - idlePackets(atIntervals),
  );
});

test.each([16, 40, 100])(
  'in a cluster of %i with half running Serf, an event sent by a tserf node spreads just as fast',
  (nodes) => {
    const names = nodeNames(nodes);
    const steps = Array.from(
      { length: 20 },
      (_, index): Step => ({
        atMs: firstMs + index * 1_000,
        do: 'event',
        node: names[(2 * index) % nodes] ?? '',
        name: `even-${index}`,
      }),
    );

    const result = play(
      {
        name: 'mixed',
        nodes,
        mixedWithSerf: true,
        steps,
        record: [],
        runMs: 45_000,
        settleMs: 0,
      },
      1,
    );

    const lastMs = steps.map(({ atMs }, index) => {
      const deliveries = result.deliveries.filter(({ name }) => name === `even-${index}`);
      expect(deliveries).toHaveLength(nodes);
      return Math.max(...deliveries.map((delivery) => delivery.atMs)) - atMs;
    });
    expect(median(lastMs)).toBeLessThan(15);
  },
);

test('nodes that cannot receive for 300 ms get an event soon afterward', () => {
  const deaf = ['n3', 'n11', 'n27', 'n38'];
  const steps = Array.from({ length: 30 }, (_, index) =>
    deaf.map(
      (node): Step => ({
        atMs: firstMs + index * 1_000 - 1,
        do: 'cut',
        from: 'all',
        to: [node],
        forMs: 300,
      }),
    ),
  ).flat();

  const { missed, lastMs } = spread(
    { nodes: 40, steps, swim: { pushPullIntervalMs: 0 } },
    { events: 30 },
  );

  expect(missed).toBe(0);
  expect(Math.max(...lastMs)).toBeLessThan(2_500);
});

test.each([
  [100, 500],
  [1_000, 3_000],
])(
  'at %i events a second, all of them arrive and tag changes are not delayed',
  (perSecond, events) => {
    const tagsMs = firstMs + 1_000;
    const steps: Step[] = [{ atMs: tagsMs, do: 'setTags', node: 'n5', tags: { role: 'web' } }];

    const scenario: Scenario = {
      name: 'a flood of events',
      nodes: 16,
      steps: [
        ...steps,
        ...Array.from(
          { length: events },
          (_, index): Step => ({
            atMs: firstMs + (1_000 * index) / perSecond,
            do: 'event',
            node: 'n1',
            name: `event-${index}`,
          }),
        ),
      ],
      runMs: firstMs + 8_000,
      settleMs: 0,
    };
    const result = play(scenario, 1);

    expect(result.deliveries).toHaveLength(16 * events);
    const updates = eventsOf(result, 'member-update', 'n5').map(({ atMs }) => atMs - tagsMs);
    expect(updates).toHaveLength(16);
    expect(Math.max(...updates)).toBeLessThan(100);
  },
);
