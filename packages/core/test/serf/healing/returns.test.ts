import { expect, test } from 'vitest';
import type { GossipMessage, Ping } from '../../../src/wire/messages.js';
import { address, aliveOf, deadOf } from '../../swim/engine-under-test.js';
import { elsewhere, Network, type NodeUnderTest } from '../nodes-under-test.js';

const hear = (node: NodeUnderTest, message: GossipMessage) =>
  node.feed({ type: 'message', message, from: elsewhere, via: 'packet' });

const pingFrom = (sourceNode: string, host: number, changes: Partial<Ping> = {}): Ping => ({
  type: 'ping',
  sequence: 1,
  node: 'alpha',
  sourceNode,
  sourceAddress: address(host),
  sourcePort: 7946,
  ...changes,
});

/** Starts `alpha`, and gives it members that have departed. */
function withDeparted(count: number, how: 'failed' | 'left' = 'failed') {
  const network = new Network();
  const alpha = network.start('alpha', { reconnectIntervalMs: 0 });
  for (let host = 2; host < 2 + count; host += 1) {
    hear(alpha, aliveOf(`n${host}`, host));
    hear(alpha, deadOf(`n${host}`, 1, how === 'left' ? `n${host}` : 'other'));
  }
  const repairs = () => alpha.outputs.filter(({ type }) => type === 'pushPull').length;
  return { network, alpha, repairs };
}

test('a failed member that still probes is back at once, and learns of its failure', () => {
  const network = new Network();
  const [alpha, beta] = network.cluster('alpha', 'beta') as [NodeUnderTest, NodeUnderTest];
  // Beta misses the news, and is then cut off until the membership layer has forgotten it.
  const deliver = network.perform.bind(network);
  network.perform = (node, output) =>
    output.type === 'schedule' ? deliver(node, output) : undefined;
  hear(alpha, deadOf('beta', 1, 'other'));
  beta.isUp = false;
  network.runFor(20_000);
  expect(alpha.node.membership.member('beta')).toBeUndefined();
  network.perform = deliver;
  beta.isUp = true;

  hear(alpha, pingFrom('beta', 1, { sourcePort: beta.endpoint.port }));
  network.runFor(10);

  expect(alpha.statuses()).toEqual(['alpha alive', 'beta alive']);
  expect(beta.node.metrics.total('declared_failed')).toBe(1);
});

test.each([
  ['comes from another address', 'failed', pingFrom('n2', 3)],
  ['is for another node', 'failed', pingFrom('n2', 2, { node: 'other' })],
  ['comes from a member that has left', 'left', pingFrom('n2', 2)],
] as const)('a ping that %s starts no repair', (_, how, ping) => {
  const { alpha, repairs } = withDeparted(1, how);

  hear(alpha, ping);

  expect(repairs()).toBe(0);
});

test.each([
  [1, 5],
  [100, 50],
])(
  'a flood of pings from %i failed members causes %i repairs in ten seconds',
  (count, expected) => {
    const { network, alpha, repairs } = withDeparted(count);

    for (let step = 0; step < 100; step += 1) {
      for (let host = 2; host < 2 + count; host += 1) hear(alpha, pingFrom(`n${host}`, host));
      network.runFor(100);
    }

    expect(repairs()).toBe(expected);
  },
);
