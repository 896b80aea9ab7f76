import { expect, test } from 'vitest';
import { Network, type NodeUnderTest } from '../nodes-under-test.js';

const names = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h', 'i', 'j', 'k', 'l'];

function cluster(): { network: Network; nodes: NodeUnderTest[] } {
  const network = new Network();
  const nodes = network.cluster(...names);
  network.runFor(20_000);
  network.carried.length = 0;
  return { network, nodes };
}

function send(node: NodeUnderTest | undefined, name: string, request: number): void {
  node?.feed({ type: 'userEvent', request, name, payload: undefined, coalesce: false });
}

test('an event reaches all members within milliseconds, without extra transmissions', () => {
  const { network, nodes } = cluster();

  send(nodes[3], 'deploy', 1);
  network.runFor(20);
  expect(nodes.map(({ userEvents }) => userEvents.length)).toEqual(names.map(() => 1));

  network.runFor(10_000);
  // The profile `local` sends each message four times in a cluster of this size.
  expect(network.carried.length).toBeLessThanOrEqual(4 * names.length);
  expect(network.carried.length).toBeGreaterThan(3 * names.length);
});

test('members that are briefly unable to receive get the event on a later tick', () => {
  const { network, nodes } = cluster();
  const deaf = nodes[7] as NodeUnderTest;
  deaf.isUp = false;

  send(nodes[0], 'deploy', 1);
  network.runFor(90);
  deaf.isUp = true;
  network.runFor(1_000);

  expect(deaf.userEvents).toHaveLength(1);
});

test('a flood of events is batched into packets, and none is lost', () => {
  const { network, nodes } = cluster();
  const before = nodes[1]?.outputs.length ?? 0;

  for (let count = 0; count < 300; count += 1) send(nodes[1], `event ${count}`, count);
  network.runFor(5_000);

  for (const { userEvents } of nodes) expect(userEvents).toHaveLength(300);
  const packets = nodes[1]?.outputs.slice(before).filter(({ type }) => type === 'packet') ?? [];
  expect(packets.length).toBeLessThan(600);
});

test('changed tags reach all members within milliseconds', () => {
  const { network, nodes } = cluster();

  nodes[5]?.feed({ type: 'updateTags', request: 1, changes: { set: { role: 'web' } } });
  network.runFor(20);

  for (const { node } of nodes) expect(node.member('f')?.tags).toEqual({ role: 'web' });
});

test('members that forward only at intervals, as Serf does, do not hold up the others', () => {
  const network = new Network();
  const nodes = names.map((name, index) => network.start(name, { disableBursts: index % 2 === 1 }));
  for (const node of nodes.slice(1)) network.join(node, nodes[0] as NodeUnderTest);
  network.runFor(20_000);

  send(nodes[0], 'deploy', 1);
  network.runFor(20);
  const forwarders = nodes.filter((_, index) => index % 2 === 0);
  expect(forwarders.map(({ userEvents }) => userEvents.length)).toEqual(forwarders.map(() => 1));

  network.runFor(2_000);
  expect(nodes.map(({ userEvents }) => userEvents.length)).toEqual(names.map(() => 1));
});
