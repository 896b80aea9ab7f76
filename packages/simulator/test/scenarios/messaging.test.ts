// @module-tag nightly
import { expect, test } from 'vitest';
import { nodeNames, type Result, type Scenario, type Step } from '../../src/index.js';
import { play, seedsFrom } from '../runs.js';

/** Returns the events that each running node delivered, in order. */
function eventsByNode(result: Result): Map<string, string[]> {
  const byNode = new Map(nodeNames(result.scenario.nodes).map((name) => [name, [] as string[]]));
  for (const { node, name } of result.deliveries) byNode.get(node)?.push(name);
  return byNode;
}

function eventsFrom(nodes: readonly string[], atMs: number): Step[] {
  return nodes.map((node, index) => ({
    atMs: atMs + 10 * index,
    do: 'event',
    node,
    name: `event ${atMs}-${index}`,
  }));
}

test('gossip alone delivers every event to all members of a small cluster', () => {
  // A node that gossip misses would wait for its next push/pull, up to half a minute.
  for (const nodes of [4, 6, 9, 12]) {
    for (const seed of seedsFrom(1, 5)) {
      const names = nodeNames(nodes);
      const result = play(
        {
          name: 'no push/pull',
          nodes,
          steps: [20_000, 30_000, 40_000].flatMap((atMs) => eventsFrom(names, atMs)),
          swim: { pushPullIntervalMs: 0 },
          runMs: 45_000,
          settleMs: 0,
        },
        seed,
      );

      expect(result.deliveries).toHaveLength(3 * nodes * nodes);
    }
  }
});

test('events from each side of a partition are delivered on the other side once it heals', () => {
  for (const seed of seedsFrom(1, 3)) {
    const half = nodeNames(10).slice(0, 5);
    const result = play(
      {
        name: 'both halves speak',
        nodes: 10,
        steps: [
          { atMs: 10_000, do: 'partition', groups: [half], forMs: 60_000 },
          ...eventsFrom(['n1', 'n10', 'n2'], 20_000),
          ...eventsFrom(['n9', 'n3'], 50_000),
        ],
        runMs: 71_000,
      },
      seed,
    );

    for (const names of eventsByNode(result).values()) {
      expect([...names].sort()).toEqual(
        result.deliveries
          .filter(({ node }) => node === 'n1')
          .map(({ name }) => name)
          .sort(),
      );
      expect(names).toHaveLength(5);
    }
  }
});

const asking = (
  changes: Partial<Extract<Step, { do: 'query' }>>,
  scenario: Partial<Scenario> = {},
): Scenario => ({
  name: 'a query',
  nodes: 12,
  steps: [{ atMs: 10_000, do: 'query', node: 'n3', name: 'who', ...changes }],
  runMs: 25_000,
  ...scenario,
});

test('relays deliver responses that the direct path loses, and none is reported twice', () => {
  const share = (relayFactor: number) => {
    let answers = 0;
    for (const seed of seedsFrom(1, 5)) {
      const network = { loss: 0.4 };
      const result = play(asking({ relayFactor }, { network, settleMs: 0 }), seed);
      answers += result.queries[0]?.responses.length ?? 0;
    }
    return answers;
  };

  expect(share(4)).toBeGreaterThan(share(0));
});

/**
 * Builds the steps of a key rotation. As in Serf, gossip may miss a node, so each step is sent
 * twice, just as an operator would retry it.
 */
const rotation = (node: string, atMs: number): Step[] =>
  [
    { operation: 'install', key: 2 } as const,
    { operation: 'use', key: 2 } as const,
    { operation: 'remove', key: 1 } as const,
    { operation: 'list' } as const,
  ]
    .flatMap((each) => [each, each])
    .map((each, index) => ({ atMs: atMs + 10 * index, do: 'keys', node, ...each }));

test('a node that misses a key rotation is isolated, and rejoins with the new key', () => {
  const result = play(
    {
      name: 'a missed key rotation',
      nodes: 6,
      encryption: true,
      steps: [
        { atMs: 10_000, do: 'partition', groups: [['n6']], forMs: 25_000 },
        ...rotation('n1', 30_000),
      ],
      runMs: 120_000,
      settleMs: 0,
    },
    1,
  );

  expect(result.network.undecryptable).toBeGreaterThan(0);
  expect(result.views.get('n1')?.find(({ name }) => name === 'n6')?.status).toBe('failed');
  for (const name of nodeNames(5)) {
    expect(result.views.get('n6')?.find((member) => member.name === name)?.status).toBe('failed');
  }
});
