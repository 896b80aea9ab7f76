import { describe, expect, test } from 'vitest';
import { maxLamportTime } from '../../src/serf/lamport-clock.js';
import { Network, type NodeUnderTest } from './nodes-under-test.js';

const bytes = (text: string) => new TextEncoder().encode(text);

function clusterOf(...names: string[]): { network: Network; nodes: NodeUnderTest[] } {
  const network = new Network();
  return { network, nodes: network.cluster(...names) };
}

/** Sends an event from a node. */
function send(node: NodeUnderTest | undefined, name: string, payload = ''): void {
  node?.feed({ type: 'userEvent', request: 1, name, payload: bytes(payload), coalesce: true });
}

test('an event reaches every member exactly once, including the sender', () => {
  const { network, nodes } = clusterOf('alpha', 'beta', 'gamma', 'delta');

  send(nodes[1], 'deploy', 'v1');
  // Run long enough for a push/pull, in case gossip misses a node.
  network.runFor(60_000);

  for (const node of nodes) {
    expect(node.userEvents).toMatchObject([{ ltime: 1, name: 'deploy', payload: bytes('v1') }]);
    expect(node.node.counters.userEvents).toBe(1);
    expect(node.node.stats()).toMatchObject({ event_time: '2', event_queue: '0' });
  }
});

test('the next event has the next Lamport time on any member', () => {
  const { network, nodes } = clusterOf('alpha', 'beta');
  send(nodes[0], 'one');
  network.runFor(2_000);

  send(nodes[1], 'two');

  expect(nodes[1]?.userEvents.map(({ ltime }) => ltime)).toEqual([1, 2]);
});

test('a node that joins with replay gets past events in order, not marked for coalescing', () => {
  const { network, nodes } = clusterOf('alpha', 'beta');
  for (const name of ['one', 'two', 'three']) send(nodes[0], name);
  network.runFor(2_000);
  const late = network.start('late');

  network.join(late, nodes[1] as NodeUnderTest);

  expect(late.userEvents.map(({ name, coalesce }) => [name, coalesce])).toEqual([
    ['one', false],
    ['two', false],
    ['three', false],
  ]);
  expect(late.node.stats()).toMatchObject({ event_queue: '0' });
});

test('a node that joins without replay gets only new events, even from later push/pulls', () => {
  const { network, nodes } = clusterOf('alpha', 'beta');
  send(nodes[0], 'old');
  network.runFor(2_000);
  const late = network.start('late');

  network.join(late, nodes[1] as NodeUnderTest, true);
  late.mergeState((nodes[0] as NodeUnderTest).state());
  send(nodes[0], 'new');
  network.runFor(2_000);

  expect(late.userEvents.map(({ name }) => name)).toEqual(['new']);
});

test('another node joining during a join without replay does not suppress events (weakness 11)', () => {
  const { network, nodes } = clusterOf('alpha');
  const [alpha] = nodes as [NodeUnderTest];
  const stranger = network.start('stranger');
  send(stranger, 'theirs');

  // Merge the state of another node that is joining in the meantime.
  alpha.mergeState(stranger.state(), true);

  expect(alpha.userEvents.map(({ name }) => name)).toEqual(['theirs']);
});

test('a node that joins after a forged time and a thousand events can still send and receive events (weakness 1)', () => {
  const { network, nodes } = clusterOf('alpha', 'beta');
  const [alpha, beta] = nodes as [NodeUnderTest, NodeUnderTest];
  const forged = { name: 'forged', payload: undefined, coalesce: false };
  for (const node of nodes) node.receive({ type: 'userEvent', ltime: maxLamportTime, ...forged });
  for (let count = 0; count < 1_100; count += 1) send(alpha, `event ${count}`);
  network.runFor(2_000);
  network.join(beta, alpha);
  const late = network.start('late');

  network.join(late, alpha, true);
  send(late, 'from the newcomer');
  network.runFor(2_000);
  send(alpha, 'for the newcomer');
  network.runFor(2_000);

  expect(late.userEvents.map(({ name }) => name)).toEqual([
    'from the newcomer',
    'for the newcomer',
  ]);
  expect(beta.userEvents.map(({ name }) => name)).toContain('from the newcomer');
  expect(late.node.counters.badMessages).toBe(0);
});

test('an event that is too large for a gossip packet reaches all members by push/pull', () => {
  const network = new Network();
  const [alpha, beta] = ['alpha', 'beta'].map((name) =>
    network.start(name, { userEventSizeLimit: 9_216 }),
  ) as [NodeUnderTest, NodeUnderTest];
  network.join(beta, alpha);
  const payload = 'x'.repeat(9_000);

  send(alpha, 'large', payload);
  network.runFor(40_000);

  expect(alpha.result(1)).toBe('ok');
  expect(beta.userEvents).toMatchObject([{ name: 'large', payload: bytes(payload) }]);
});

describe('a burst', () => {
  function sendMany(node: NodeUnderTest, count: number): void {
    for (let request = 1; request <= count; request += 1)
      node.feed({ type: 'userEvent', request, name: 'e', payload: undefined, coalesce: false });
  }
  const resolved = ({ outputs }: NodeUnderTest) => outputs.filter(({ type }) => type === 'done');

  test("waits for the sender's own queue, and not for a receiver that hangs", () => {
    const { network, nodes } = clusterOf('alpha', 'beta');
    const [alpha, beta] = nodes as [NodeUnderTest, NodeUnderTest];
    beta.isUp = false;

    sendMany(alpha, 1_000);
    expect(resolved(alpha).length).toBeLessThan(300);
    network.runFor(100);

    expect(resolved(alpha)).toHaveLength(1_000);
  });

  test('does not wait on a node that is alone', () => {
    const [alpha] = clusterOf('alpha').nodes as [NodeUnderTest];

    sendMany(alpha, 1_000);

    expect(resolved(alpha)).toHaveLength(1_000);
  });

  test('is not repeated by members that have restarted, and first meet each other', () => {
    const { network, nodes } = clusterOf('alpha');
    const [alpha] = nodes as [NodeUnderTest];
    sendMany(alpha, 1_000);
    network.runFor(1_000);
    const late = network.start('late');
    network.join(late, network.start('other'));
    late.receive({
      type: 'userEvent',
      ltime: 1_000,
      name: 'e',
      payload: undefined,
      coalesce: false,
    });

    late.mergeState(alpha.state());
    network.runFor(5_000);

    expect(late.userEvents).toHaveLength(512);
  });

  test('is replayed to a newcomer only as far as Serf would, even by later push/pulls', () => {
    const { network, nodes } = clusterOf('alpha');
    const [alpha] = nodes as [NodeUnderTest];
    sendMany(alpha, 1_000);
    const late = network.start('late');
    const other = network.start('other');
    network.join(late, other);

    network.join(late, alpha);
    late.mergeState(alpha.state());
    network.runFor(5_000);

    expect(alpha.state().recentEvents).toHaveLength(488);
    expect(late.userEvents).toHaveLength(512);
  });
});
