import {
  type Member,
  profiles,
  type SerfInput,
  type SerfOutput,
  serfDefaults,
} from '@tserf/core/pure';
import { expect, test } from 'vitest';
import { VirtualTime } from '../../src/determinism/virtual-time.js';
import { type Checked, StepChecks } from '../../src/invariants/step-checks.js';

const versions = {
  protocolMin: 1,
  protocolMax: 5,
  protocolCurrent: 2,
  delegateMin: 2,
  delegateMax: 5,
  delegateCurrent: 5,
};

const options = {
  ...serfDefaults,
  swim: {
    ...profiles.lan,
    name: 'n1',
    address: Uint8Array.of(10, 0, 0, 1),
    port: 7946,
    versions,
    packetBudgetBytes: 1_400,
    packetOverheadBytes: 0,
    disableStreamProbes: false,
    broadcastQueueLimit: 100,
    memberLimit: 1_000,
    allowedNetworks: [],
  },
};

/** Creates a host with the given members, and a function that feeds it an input. */
function stage() {
  const entries = new Map<string, Member>();
  const outstandingTimers = new Map<string, number>();
  const stats = { intent_queue: '0', event_queue: '0', query_queue: '0' };
  const host = {
    name: 'n1',
    generation: 1,
    endpoint: { host: '10.0.0.1', port: 7946 },
    options,
    outstandingTimers,
    node: {
      membership: {
        member: (name: string) => entries.get(name),
        get memberCount() {
          return entries.size;
        },
        queuedBroadcasts: 0,
      },
      memberCount: 1,
      stats: () => stats,
    },
  };
  const checks = new StepChecks(new VirtualTime());
  const broken = (
    input: SerfInput,
    outputs: readonly SerfOutput[] = [],
    checked: Checked = host,
  ) => {
    checks.afterStep(checked, input, outputs);
    return checks.violations.map(({ rule }) => rule);
  };
  return { entries, host, outstandingTimers, stats, checks, broken };
}

function entry(name: string, incarnation: number, state: Member['state']): Member {
  return {
    name,
    address: Uint8Array.of(10, 0, 0, 2),
    port: 7946,
    endpoint: { host: '10.0.0.2', port: 7946 },
    meta: new Uint8Array(0),
    incarnation,
    state,
    stateChangeMs: 0,
    versions,
  };
}

const aboutN2: SerfInput = {
  type: 'message',
  message: { type: 'suspect', incarnation: 1, node: 'n2', from: 'n3' },
  from: { host: '10.0.0.3', port: 7946 },
  via: 'packet',
};

const probeTick: SerfInput = {
  type: 'timer',
  timer: { type: 'swim', timer: { type: 'probeTick' } },
};

test('a decreasing incarnation is detected', () => {
  const { entries, broken } = stage();
  entries.set('n2', entry('n2', 5, 'alive'));
  expect(broken(aboutN2)).toEqual([]);

  entries.set('n2', entry('n2', 4, 'alive'));

  expect(broken(aboutN2)).toEqual(['incarnation-fell']);
});

test('a dead member may come back only with a higher incarnation', () => {
  const { entries, broken } = stage();
  entries.set('n2', entry('n2', 5, 'dead'));
  broken(aboutN2);
  entries.set('n2', entry('n2', 6, 'alive'));
  expect(broken(aboutN2)).toEqual([]);
  entries.set('n2', entry('n2', 6, 'left'));
  broken(aboutN2);

  entries.set('n2', entry('n2', 6, 'alive'));

  expect(broken(aboutN2)).toEqual(['resurrected']);
});

test('a removed member may come back with any incarnation, and so may a restarted node’s members', () => {
  const { entries, host, broken } = stage();
  entries.set('n2', entry('n2', 5, 'dead'));
  broken(aboutN2);
  entries.delete('n2');
  broken(probeTick);

  entries.set('n2', entry('n2', 1, 'alive'));
  expect(broken(aboutN2)).toEqual([]);
  entries.set('n2', entry('n2', 0, 'alive'));
  expect(broken(aboutN2, [], { ...host, generation: 2 })).toEqual([]);
});

test('oversized queues are detected when a timer runs', () => {
  const { host, stats, broken } = stage();
  host.node.membership.queuedBroadcasts = 101;
  expect(broken(probeTick)).toEqual(['queue-over-limit']);

  host.node.membership.queuedBroadcasts = 100;
  stats.event_queue = '4097';

  expect(broken({ type: 'timer', timer: { type: 'queueCheckTick' } })).toHaveLength(2);
});

test('leaked timers are detected when another one is scheduled', () => {
  const { outstandingTimers, broken } = stage();
  const schedule: SerfOutput = { type: 'schedule', timer: { type: 'reapTick' }, atMs: 5 };
  outstandingTimers.set('reapTick', 1);
  outstandingTimers.set('swim.relayNack', 1);
  expect(broken(probeTick, [schedule])).toEqual([]);

  outstandingTimers.set('swim.relayNack', 2);

  expect(broken(probeTick, [schedule])).toEqual(['timers-leak']);
});

test('a timer without a time and a packet addressed to its sender are detected', () => {
  const { host, broken } = stage();
  const never: SerfOutput = { type: 'schedule', timer: { type: 'reapTick' }, atMs: Number.NaN };
  expect(broken(probeTick, [never])).toEqual(['bad-timer']);

  const packet: SerfOutput = {
    type: 'packet',
    to: { ...host.endpoint },
    parts: [],
    checksum: true,
    probe: undefined,
  };

  expect(broken(probeTick, [packet])).toEqual(['bad-timer', 'sent-to-itself']);
});

test.each([
  { parts: 1, budgetBytes: 1_400 },
  { parts: 2, budgetBytes: 1_232 },
])('a packet with $parts parts may have $budgetBytes bytes', ({ parts, budgetBytes }) => {
  const { host, checks } = stage();
  checks.packet(host, budgetBytes, parts);
  expect(checks.violations).toEqual([]);

  checks.packet(host, budgetBytes + 1, parts);

  expect(checks.violations.map(({ rule }) => rule)).toEqual(['packet-over-budget']);
});

test('a node that throws violates an invariant, and the message includes the input', () => {
  const { host, checks } = stage();

  const outputs = checks.guard(host, aboutN2, () => {
    throw new Error('no such list');
  });

  expect(outputs).toBeUndefined();
  expect(checks.violations[0]).toMatchObject({ rule: 'threw', node: 'n1' });
  expect(checks.violations[0]?.detail).toContain('suspect from 10.0.0.3:7946: Error: no such list');
});
