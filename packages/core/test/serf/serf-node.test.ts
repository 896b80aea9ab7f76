import { describe, expect, test } from 'vitest';
import { SerfNode } from '../../src/serf/serf-node.js';
import { decodeMessage, encodeMessage } from '../../src/wire/message-codec.js';
import { encodeSerfMessage } from '../../src/wire/serf-codec.js';
import type { QueryMessage, UserEventMessage } from '../../src/wire/serf-messages.js';
import { serfVersions } from '../../src/wire/versions.js';
import { elsewhere, Network, type NodeUnderTest, serfOptions } from './nodes-under-test.js';

const userEvent: UserEventMessage = {
  type: 'userEvent',
  ltime: 5,
  name: 'deploy',
  payload: new TextEncoder().encode('v1'),
  coalesce: true,
};

const query: QueryMessage = {
  type: 'query',
  ltime: 5,
  id: 77,
  address: Uint8Array.of(10, 0, 0, 2),
  port: 7_946,
  sourceNode: 'omega',
  filters: undefined,
  flags: 1,
  relayFactor: 0,
  timeout: 2e9,
  name: 'uptime',
  payload: undefined,
};

function alone(name = 'alpha'): NodeUnderTest {
  return new Network().start(name);
}

describe('a node starts', () => {
  test('with itself as its only member, and schedules its ticks', () => {
    const under = new Network().start('alpha', { tags: { role: 'web' } });

    const { local } = under.node;
    expect(local).toMatchObject({
      name: 'alpha',
      address: '10.0.0.1',
      port: 7_000,
      tags: { role: 'web' },
      status: 'alive',
      versions: serfVersions(5),
    });
    expect(under.node.members()).toEqual([local]);
    expect(under.node.member('alpha')).toEqual(local);
    expect(under.outputs.filter((output) => output.type !== 'schedule')).toEqual([
      { type: 'memberChanged', member: local },
      {
        type: 'report',
        code: 'memberEvent',
        event: 'member-join',
        node: 'alpha',
        host: '10.0.0.1',
      },
      { type: 'event', event: { type: 'member-join', members: [local] } },
    ]);
    const own = under.outputs.filter(
      (output) => output.type === 'schedule' && output.timer.type !== 'swim',
    );
    expect(own).toEqual([
      { type: 'schedule', timer: { type: 'reapTick' }, atMs: 15_000 },
      { type: 'schedule', timer: { type: 'reconnectTick' }, atMs: 30_000 },
      { type: 'schedule', timer: { type: 'healTick' }, atMs: 30_000 },
      { type: 'schedule', timer: { type: 'queueCheckTick' }, atMs: 30_000 },
    ]);
  });

  test('with the statistics of a new Serf agent', () => {
    expect(alone().node.stats()).toEqual({
      coordinate_resets: '0',
      members: '1',
      failed: '0',
      left: '0',
      health_score: '0',
      member_time: '1',
      event_time: '1',
      query_time: '1',
      intent_queue: '0',
      event_queue: '0',
      query_queue: '0',
    });
  });

  test('and has no local member until then', () => {
    const node = new SerfNode(serfOptions('alpha', 7_946, {}), () => 0.5);

    expect(() => node.local).toThrow('has not been started');
    expect(node.memberCount).toBe(0);
  });

  test('only with valid options', () => {
    const options = serfOptions('alpha', 7_946, { protocol: 9 });

    expect(() => new SerfNode(options, () => 0.5)).toThrow("Protocol version '9' too high");
  });
});

describe('two new nodes join', () => {
  test('and the joining node announces itself at time 1, which advances the other node’s clock to 2', () => {
    const network = new Network();
    const alpha = network.start('alpha');
    const beta = network.start('beta');

    network.join(beta, alpha);
    network.runFor(1_000);

    const intents = network.carried.filter(({ message }) => message.type === 'join');
    expect(intents.length).toBeGreaterThan(0);
    for (const { message } of intents) {
      expect(message).toEqual({ type: 'join', ltime: 1, node: 'beta' });
    }
    expect(alpha.state().statusLTimes.get('beta')).toBe(1);
    expect(alpha.node.stats()['member_time']).toBe('2');
    expect(alpha.statuses()).toEqual(['alpha alive', 'beta alive']);
    expect(beta.statuses()).toEqual(['alpha alive', 'beta alive']);
    expect(alpha.events).toEqual(['member-join alpha', 'member-join beta']);
    expect(beta.events).toEqual(['member-join beta', 'member-join alpha']);
  });

  test('and their queues drain', () => {
    const network = new Network();
    const [alpha, beta] = network.cluster('alpha', 'beta');

    expect(alpha?.node.stats()).toMatchObject({ intent_queue: '0', members: '2' });
    expect(beta?.node.stats()).toMatchObject({ intent_queue: '0', members: '2' });
  });

  test('a failed join announces nothing', () => {
    const under = alone();

    under.feed({ type: 'joinCompleted', contacted: 0 });

    expect(under.node.stats()).toMatchObject({ intent_queue: '0', member_time: '1' });
  });
});

describe('user events and queries of other members', () => {
  test('an event is delivered and rebroadcast once, unchanged, and kept for nodes that join later', () => {
    const under = alone();
    const body = encodeSerfMessage(userEvent);

    under.receiveBytes(body);
    under.receiveBytes(body);

    expect(under.userEvents).toHaveLength(1);
    expect(under.node.stats()).toMatchObject({ event_time: '6', event_queue: '1' });
    expect(under.sends()).toEqual([body]);
    expect(under.state().events).toEqual([
      { ltime: 5, events: [{ name: 'deploy', payload: userEvent.payload }] },
    ]);
  });

  test('a query is rebroadcast once per ID, unchanged', () => {
    const under = alone();

    for (const id of [1, 1, 2, 3]) under.receive({ ...query, id });

    expect(under.node.stats()).toMatchObject({ query_time: '6', query_queue: '3' });
    expect(under.sends()).toContainEqual(encodeSerfMessage({ ...query, id: 2 }));
  });
});

describe('an invalid message', () => {
  test('is counted each time, but reported only ten times a second', () => {
    const network = new Network();
    const under = network.start('alpha');
    const lines = () =>
      Array.from({ length: 1_000 }, () => under.receiveBytes(Uint8Array.of(77))).flat().length;

    expect(lines()).toBe(10);
    network.runFor(999);
    expect(lines()).toBe(0);
    network.runFor(1);
    expect(lines()).toBe(10);

    expect(under.node.counters.badMessages).toBe(3_000);
  });

  test('without any bytes is ignored', () => {
    expect(alone().receiveBytes(new Uint8Array())).toEqual([]);
  });
});

test('another node with a known name is reported with both addresses, and changes nothing', () => {
  const under = alone();
  const rival = encodeMessage({
    type: 'alive',
    incarnation: 9,
    node: 'alpha',
    address: Uint8Array.of(10, 0, 0, 8),
    port: 7_946,
    meta: Uint8Array.of(0xff, 0x80),
    versions: serfVersions(5),
  });

  const message = decodeMessage(rival);
  const outputs = under.feed({ type: 'message', message, from: elsewhere, via: 'packet' });

  expect(outputs).toContainEqual({
    type: 'report',
    code: 'nameConflict',
    node: 'alpha',
    own: true,
    resolved: true,
    existing: '10.0.0.1:7000',
    other: '10.0.0.8:7946',
  });
  expect(under.node.local).toMatchObject({ address: '10.0.0.1', port: 7_000 });
  const again = under.feed({ type: 'message', message, from: elsewhere, via: 'packet' });
  expect(again).not.toContainEqual(expect.objectContaining({ code: 'nameConflict' }));
});

test('queues are checked regularly', () => {
  const network = new Network();
  const under = network.start('alpha', { queueDepthWarning: 1, maxQueueDepth: 1 });
  for (const ltime of [1, 2, 3]) under.receive({ ...userEvent, ltime });

  network.runFor(30_000);

  expect(under.outputs).toContainEqual({
    type: 'report',
    code: 'queueDepth',
    queue: 'Event',
    depth: 3,
    dropped: 2,
  });
  expect(under.node.counters.eventsDropped).toBe(2);
});

test('encryption that reduces the free space of packets drops messages that no longer fit', () => {
  const under = alone();
  under.receive({ ...userEvent, payload: new Uint8Array(1_340) });
  expect(under.node.stats()['event_queue']).toBe('1');

  under.feed({ type: 'packetOverhead', bytes: 29 });

  expect(under.node.stats()['event_queue']).toBe('0');
});

test('an event or query that is too large for a gossip packet is reported', () => {
  const network = new Network();
  const changes = { userEventSizeLimit: 9_216, querySizeLimit: 9_216 };
  const alpha = network.start('alpha', changes);
  const beta = network.start('beta', changes);
  network.join(beta, alpha);
  const payload = new Uint8Array(2_000);

  alpha.feed({ type: 'userEvent', request: 1, name: 'deploy', payload, coalesce: false });
  alpha.ask('load', { payload });
  network.runFor(2_000);

  expect([beta.userEvents, beta.queries]).toEqual([[], []]);
  const reports = alpha.outputs.filter(
    (each) => each.type === 'report' && each.code === 'tooLongToSpread',
  );
  expect(reports).toMatchObject([
    { kind: 'userEvent', name: 'deploy' },
    { kind: 'query', name: 'load' },
  ]);
});
