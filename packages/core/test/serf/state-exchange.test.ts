import { describe, expect, test } from 'vitest';
import { MsgpackWriter } from '../../src/wire/msgpack-writer.js';
import type { SerfState } from '../../src/wire/serf-messages.js';
import { decodeSerfState } from '../../src/wire/serf-state-codec.js';
import { runSync } from '../../src/wire/steps.js';
import { Network, type NodeUnderTest } from './nodes-under-test.js';

const hex = (text: string) => Uint8Array.from(Buffer.from(text.replace(/\s/g, ''), 'hex'));
const bytes = (text: string) => new TextEncoder().encode(text);

const alone = (name = 'alpha'): NodeUnderTest => new Network().start(name);

function withFailed(...failed: string[]): { network: Network; alpha: NodeUnderTest } {
  const network = new Network();
  const [alpha, ...others] = network.cluster('alpha', ...failed);
  if (alpha === undefined) throw new Error('the cluster is empty');
  for (const other of others) other.isUp = false;
  network.runFor(30_000);
  return { network, alpha };
}

describe('the state that a node sends', () => {
  test('contains its clocks and its own name when it is new and alone', () => {
    expect(alone().state()).toEqual({
      type: 'state',
      ltime: 1,
      statusLTimes: new Map([['alpha', 0]]),
      leftMembers: [],
      eventLTime: 1,
      events: [],
      queryLTime: 1,
    });
  });

  test('contains every member’s status time, and lists only members that left as left', () => {
    const { alpha } = withFailed('beta', 'gamma');
    alpha.receive({ type: 'leave', ltime: 30, node: 'beta', prune: false });

    const state = alpha.state();

    expect([...state.statusLTimes.keys()].sort()).toEqual(['alpha', 'beta', 'gamma']);
    expect(state.statusLTimes.get('beta')).toBe(30);
    expect(state.leftMembers).toEqual(['beta']);
    expect(state.ltime).toBe(31);
  });

  test('lists a leaving node as left, so that its status time does not block the leave intent', () => {
    const [beta, gamma] = new Network().cluster('beta', 'gamma');
    if (beta === undefined || gamma === undefined) throw new Error('the cluster is empty');
    beta.feed({ type: 'leave', request: 1 });

    const state = beta.state();
    gamma.mergeState(state);

    expect(beta.node.local.status).toBe('leaving');
    expect(state.leftMembers).toEqual(['beta']);
    expect(gamma.statuses()).toEqual(['beta leaving', 'gamma alive']);
  });

  test('contains the events in Lamport order, without empty slots (weakness 21)', () => {
    const under = alone();
    for (const ltime of [513, 2, 511]) {
      const event = { type: 'userEvent', name: 'e', payload: undefined, coalesce: true } as const;
      under.receive({ ...event, ltime });
    }

    expect(under.state().events.map((group) => group?.ltime)).toEqual([2, 511, 513]);
  });

  test('omits events with a corrupt name, which Serf members would mistake for new events', () => {
    const under = alone();
    const event = (name: Uint8Array) =>
      new MsgpackWriter()
        .byte(3)
        .mapHeader(2)
        .key('LTime')
        .uint(5)
        .key('Name')
        .bytes(name)
        .finish();

    under.receiveBytes(event(Uint8Array.of(0x62, 0xff)));
    under.receiveBytes(event(Uint8Array.of(0x62)));

    expect(under.userEvents.map(({ name }) => name)).toEqual(['b\ufffd', 'b']);
    expect(under.state().events).toEqual([
      { ltime: 5, events: [{ name: 'b', payload: undefined }] },
    ]);
  });

  test('is the state from before the merge when it is a response', () => {
    const under = alone();

    const sent = under.mergeState({ ltime: 100 }).find(({ type }) => type === 'pushPullSend');

    if (sent?.type !== 'pushPullSend') throw new Error('no answer');
    expect(runSync(decodeSerfState(runSync(sent.state.userState)))).toEqual(alone().state());
  });
});

describe('the state of a large cluster', () => {
  const times = new Map(Array.from({ length: 600 }, (_, index) => [`m${index}`, 5]));

  test('is merged in steps, yielding to packets and timers', () => {
    const under = alone();

    const first = under.mergeState({ ltime: 40, statusLTimes: times });
    const steps = Array.from({ length: 4 }, () =>
      under.feed({ type: 'timer', timer: { type: 'merge' } }),
    );

    expect(first.map(({ type }) => type)).toEqual(['pushPullSend', 'schedule']);
    expect(steps.map((outputs) => outputs.map(({ type }) => type))).toEqual([
      ['schedule'],
      ['schedule'],
      ['schedule'],
      ['pushPullMerged'],
    ]);
    expect(under.node.stats()).toMatchObject({ member_time: '40' });
  });

  test('queues other merges, which are rejected if too many are waiting', () => {
    const under = alone();

    const outputs = Array.from({ length: 10 }, () =>
      under.mergeState({ statusLTimes: times }).find(({ type }) => type === 'pushPullMerged'),
    );

    expect(outputs.slice(0, 9)).toEqual(Array(9).fill(undefined));
    expect(outputs[9]).toMatchObject({ refusal: 'too many pending state merges' });
  });

  test('is encoded in steps, as it was when the exchange started', () => {
    const under = alone();
    for (const [node, ltime] of times) under.receive({ type: 'leave', ltime, node, prune: false });
    const outputs = under.feed({ type: 'pushPullReady', exchange: 1, join: false });
    const send = outputs.find(({ type }) => type === 'pushPullSend');
    if (send?.type !== 'pushPullSend') throw new Error('the node sends no state');
    const { userState } = send.state;

    under.mergeState({ ltime: 500 });

    expect(runSync(decodeSerfState(runSync(userState)))).toMatchObject({ ltime: 6 });
  });
});

describe('a received state', () => {
  test("advances each clock to the sender's time, but not past it", () => {
    const under = alone();

    under.mergeState({ ltime: 42, eventLTime: 50, queryLTime: 100 });

    expect(under.node.stats()).toMatchObject({
      member_time: '42',
      event_time: '50',
      query_time: '100',
    });
  });

  test('without Lamport times moves no clock', () => {
    const under = alone();

    under.mergeState({ ltime: 0, eventLTime: 0, queryLTime: 0 });

    expect(under.node.stats()).toMatchObject({
      member_time: '1',
      event_time: '1',
      query_time: '1',
    });
  });

  test('is applied, except for a time that came from a forged message (weakness 1)', () => {
    const { alpha } = withFailed('beta', 'gamma');
    // 2^64 − 1
    const absurd = Uint8Array.of(0xcf, ...new Array(8).fill(0xff));
    const writer = new MsgpackWriter();
    writer.byte(2).mapHeader(5).key('EventLTime').uint(50).key('Events').arrayHeader(2);
    for (const ltime of [absurd, Uint8Array.of(45)]) {
      writer.mapHeader(2).key('Events').arrayHeader(1).mapHeader(1).key('Name').text(`at ${ltime}`);
      writer.key('LTime').raw(ltime);
    }
    writer.key('LTime').raw(absurd).key('LeftMembers').arrayHeader(1).text('gamma');
    writer.key('StatusLTimes').mapHeader(3).text('beta').raw(absurd);
    writer.text('gamma').uint(20).text('alpha').raw(absurd);
    const refused = alpha.node.counters.badMessages;

    alpha.feed({
      type: 'pushPullRequest',
      exchange: 1,
      state: { join: false, nodes: [], userState: writer.finish() },
      from: { host: '10.0.0.2', port: 7_946 },
    });

    expect(alpha.userEvents.map(({ name }) => name)).toEqual(['at 45']);
    expect(alpha.statuses()).toEqual(['alpha alive', 'beta failed', 'gamma left']);
    expect(alpha.node.stats()).toMatchObject({ event_time: '50', member_time: '22' });
    expect(alpha.node.counters.badMessages - refused).toBe(4);
  });

  test('in the compact form that Serf accepts has the same effects', () => {
    const under = alone();
    const userState = hex(`
      0286 a54c54696d652a ac5374617475734c54696d657382a466616b6514a3666f6f0f
      ab4c6566744d656d6265727391a3666f6f aa4576656e744c54696d6532
      a64576656e747391 82a54c54696d652da64576656e747392
      82a44e616d65a474657374a75061796c6f6164c0 82a44e616d65a27432a75061796c6f6164a27a7a
      aa51756572794c54696d6564`);

    const outputs = under.feed({
      type: 'pushPullRequest',
      exchange: 1,
      state: { join: true, nodes: [], userState },
      from: { host: '10.0.0.2', port: 7_946 },
    });

    expect(outputs.map((output) => output.type)).toEqual([
      'pushPullSend',
      'event',
      'event',
      'pushPullMerged',
    ]);
    expect(under.node.stats()).toMatchObject({
      member_time: '42',
      event_time: '50',
      query_time: '100',
      event_queue: '0',
      intent_queue: '0',
    });
    expect(under.state().events).toEqual([
      {
        ltime: 45,
        events: [
          { name: 'test', payload: undefined },
          { name: 't2', payload: bytes('zz') },
        ],
      },
    ]);
  });

  test("applies leaves at one above each member's status time, and is not rebroadcast", () => {
    const { alpha } = withFailed('beta');
    const queue = alpha.node.stats()['intent_queue'];

    alpha.mergeState({ statusLTimes: new Map([['beta', 20]]), leftMembers: ['beta'] });

    expect(alpha.node.member('beta')?.status).toBe('left');
    expect(alpha.state().statusLTimes.get('beta')).toBe(21);
    expect(alpha.events.at(-1)).toBe('member-leave beta');
    expect(alpha.node.stats()['intent_queue']).toBe(queue);
  });

  test.each([
    [0, 'failed'],
    [5_000, 'left'],
  ])(
    'that lists as left a member that came back %i ms ago makes its crash count as %s',
    (agoMs, status) => {
      const network = new Network();
      const [alpha, beta] = network.cluster('alpha', 'beta') as [NodeUnderTest, NodeUnderTest];
      beta.feed({ type: 'leave', request: 1 });
      network.runFor(3_000);
      const returned = network.start('beta', {}, beta.endpoint.port);
      network.join(returned, alpha);
      network.runFor(500 + agoMs);
      expect(alpha.events.slice(-2)).toEqual(['member-leave beta', 'member-join beta']);

      // The sender has got the join intent, but not yet the news that the member is alive.
      alpha.mergeState({ statusLTimes: alpha.state().statusLTimes, leftMembers: ['beta'] });
      returned.isUp = false;
      network.runFor(30_000);

      expect(alpha.node.member('beta')?.status).toBe(status);
    },
  );

  test('with a left member without a time makes it leave at time 1', () => {
    const { alpha } = withFailed('beta');
    const before = alpha.state().statusLTimes.get('beta') ?? 0;
    expect(before).toBeGreaterThanOrEqual(1);

    alpha.mergeState({ leftMembers: ['beta'] });

    expect(alpha.node.member('beta')?.status).toBe('failed');
  });

  test('raises the status times of the other members, without an event', () => {
    const { alpha } = withFailed('beta');
    const events = alpha.events.length;

    alpha.mergeState({ statusLTimes: new Map([['beta', 20]]) });

    expect(alpha.state().statusLTimes.get('beta')).toBe(20);
    expect(alpha.node.member('beta')?.status).toBe('failed');
    expect(alpha.events.length).toBe(events);
  });

  test('delivers its events in Lamport order (weakness 21)', () => {
    const under = alone();
    const group = (ltime: number) => ({ ltime, events: [{ name: 'e', payload: undefined }] });
    const events: SerfState['events'] = [group(1_030), undefined, group(1_026), group(600)];

    under.mergeState({ eventLTime: 1_031, events });

    // The events are merged in Lamport order, not in slot order, which would put 1030 before 600.
    // Time 600 is still within the window, so it is kept.
    expect(under.state().events).toEqual([group(600), group(1_026), group(1_030)]);
    expect(under.node.stats()['event_queue']).toBe('0');
  });

  test('that lists this node as left is refuted (weaknesses 5 and 18)', () => {
    const under = alone('beta');

    const outputs = under.mergeState({
      statusLTimes: new Map([['beta', 7]]),
      leftMembers: ['beta'],
    });

    expect(outputs).toContainEqual({ type: 'report', code: 'refutingLeave' });
    expect(under.node.local.status).toBe('alive');
    expect(under.node.stats()).toMatchObject({ intent_queue: '1' });
    expect(under.state().statusLTimes.get('beta')).toBe(73);
  });

  test('with a later intent about this node makes it announce itself again', () => {
    const under = alone('beta');

    under.mergeState({ statusLTimes: new Map([['beta', 7]]) });

    expect(under.node.stats()).toMatchObject({ intent_queue: '1' });
    // The new status time leaves a margin, so that it stays ahead of members that list this node as
    // left and increment the time on each push/pull.
    expect(under.state().statusLTimes.get('beta')).toBe(72);

    under.mergeState({ statusLTimes: new Map([['beta', 72]]) });
    expect(under.state().statusLTimes.get('beta')).toBe(72);
    expect(under.node.stats()).toMatchObject({ intent_queue: '1' });
  });

  test('does not stop a node from leaving', () => {
    const network = new Network();
    const [beta] = network.cluster('beta', 'gamma');
    if (beta === undefined) throw new Error('empty');
    beta.feed({ type: 'leave', request: 1 });

    beta.mergeState({ statusLTimes: new Map([['beta', 50]]) });

    expect(beta.node.local.status).toBe('leaving');
  });

  test.each([
    ['garbage', Uint8Array.of(2, 0xc1)],
    ['a message of another kind', hex('0182a54c54696d6503a44e6f6465a3666f6f')],
    ['a message of no kind', Uint8Array.of(99, 0x80)],
  ])('is refused if it is %s', (_, userState) => {
    const under = alone();
    const stats = under.node.stats();

    const outputs = under.feed({
      type: 'pushPullRequest',
      exchange: 1,
      state: { join: false, nodes: [], userState },
      from: { host: '10.0.0.2', port: 7_946 },
    });

    expect(outputs).toContainEqual(expect.objectContaining({ code: 'badMessage' }));
    expect(under.node.stats()).toEqual(stats);
  });
});

test('a node that comes back after a leave is alive again, although it announces nothing (weakness 5)', () => {
  const network = new Network();
  const [alpha, beta, gamma] = network.cluster('alpha', 'beta', 'gamma');
  if (alpha === undefined || beta === undefined || gamma === undefined) throw new Error('empty');
  gamma.feed({ type: 'leave', request: 1 });
  network.runFor(5_000);
  gamma.isUp = false;

  const again = network.start('gamma', {}, gamma.endpoint.port);
  again.feed({ type: 'pushPullReady', exchange: 0, join: true });
  network.perform(again, { type: 'pushPull', to: alpha.endpoint, node: 'alpha', join: true });
  network.runFor(20_000);

  for (const each of [alpha, beta, again]) {
    expect(each.statuses()).toEqual(['alpha alive', 'beta alive', 'gamma alive']);
    expect(each.state().leftMembers).toEqual([]);
  }
});

test('a member that missed a leave intent about itself is alive again after an exchange of states', () => {
  const network = new Network();
  const [alpha, beta] = network.cluster('alpha', 'beta');
  if (alpha === undefined || beta === undefined) throw new Error('empty');
  // Pause the node until gossip about the leave has stopped, but not long enough for the node to be
  // marked as failed.
  beta.isUp = false;
  alpha.receive({ type: 'leave', ltime: 30, node: 'beta', prune: false });
  network.runFor(1_500);
  expect(alpha.node.stats()).toMatchObject({ intent_queue: '0' });
  expect(alpha.node.member('beta')?.status).toBe('leaving');

  beta.mergeState(alpha.state());
  alpha.mergeState(beta.state());

  expect(alpha.node.member('beta')?.status).toBe('alive');
});
