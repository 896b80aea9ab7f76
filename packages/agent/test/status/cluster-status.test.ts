import type { Tags } from '@tserf/core';
import { describe, expect, test } from 'vitest';
import { clusterStatus } from '../../src/status/cluster-status.js';
import type { KnownNode, StatusFacts } from '../../src/status/facts.js';

const minuteMs = 60_000;
const nowMs = 100 * minuteMs;

interface TestNode extends Partial<KnownNode> {
  /** `reaped` means that the node is no longer a member. */
  readonly status?: 'alive' | 'left' | 'failed' | 'reaped';
  readonly tags?: Tags;
  readonly awayMinutes?: number;
  readonly condition?: 'ready' | 'empty' | 'starting';
  readonly version?: string;
}

/**
 * Computes the status of the nodes `web-1`, `web-2`, …, which run `notes` unless other services are
 * given.
 */
function statusOf(nodes: readonly TestNode[], facts: Partial<StatusFacts> = {}) {
  const named = nodes.map((node, index) => ({ name: `web-${index + 1}`, ...node }));
  return clusterStatus({
    nowMs,
    graceMs: 5 * minuteMs,
    members: named
      .map(({ name, status = 'alive', tags = {} }) => ({ name, status, tags }))
      .filter(({ status }) => status !== 'reaped'),
    inventory: named.map(({ name, condition = 'ready', version, awayMinutes = 0, ...known }) => ({
      node: name,
      services: [{ name: 'notes', condition, version }],
      absence: { cause: 'stopped', sinceMs: nowMs - awayMinutes * minuteMs },
      ...known,
    })),
    records: [],
    ...facts,
  });
}

const serving: TestNode = {};
const down: TestNode = { tags: { down: 'notes' } };
const drained: TestNode = { tags: { drain: 'true' } };
const starting: TestNode = { tags: { drain: 'notes' }, condition: 'starting' };
const empty: TestNode = { tags: { drain: 'notes' }, condition: 'empty' };
const unknown: TestNode = { services: [{ name: 'notes', condition: 'ready', doubt: 'no-plugin' }] };
const unchecked: TestNode = {
  services: [{ name: 'notes', condition: 'ready', doubt: 'no-check' }],
};
const stop = { by: 'ada', atMs: minuteMs };
const stopped: TestNode = {
  tags: { drain: 'notes' },
  services: [{ name: 'notes', condition: 'empty', stop }],
};
const started: TestNode = {
  services: [{ name: 'notes', condition: 'ready', startedMs: stop.atMs + 1 }],
};
const failed: TestNode = { status: 'failed' };
const rebooting: TestNode = { status: 'left', awayMinutes: 1 };
const poweredOff: TestNode = { status: 'left', awayMinutes: 5 };

const maintenanceOf = (node: string) =>
  ({ type: 'maintenance', node, by: 'ada', atMs: 0, untilMs: nowMs + minuteMs }) as const;

test.each([
  ['all nodes serve it', [serving, serving], 'ok', false],
  ['a rollout drains one node', [serving, drained], 'ok', false],
  ['a new node has no release', [serving, empty], 'ok', false],
  ['one node is starting', [serving, starting], 'ok', false],
  ['it is down on one node', [serving, down], 'degraded', false],
  ['one node has failed', [serving, failed], 'degraded', false],
  ['one node reboots', [serving, rebooting], 'degraded', true],
  ['one node is powered off', [serving, poweredOff], 'degraded', false],
  [
    'one node reboots and another is powered off',
    [serving, rebooting, poweredOff],
    'degraded',
    false,
  ],
  ['it is down everywhere', [down, down], 'outage', false],
  ['it is down on the node that is not rebooting', [down, rebooting], 'outage', false],
  ['its last node reboots', [poweredOff, rebooting], 'outage', true],
  ['its only node is powered off', [poweredOff], 'outage', false],
  ['its only node has just been drained', [drained], 'outage', true],
  ['only a node without a release is left', [empty, failed], 'outage', false],
  ['its only node is starting', [starting], 'starting', true],
  ['no node can check it', [unknown, unknown], 'unknown', true],
  ['it is down on the only node that can check it', [unknown, down], 'unknown', false],
  ['the agent of its only node hangs', [{ tags: { unfit: 'hung' } }], 'unknown', true],
  ['it has no check', [unchecked], 'unchecked', false],
  ['it has no check, and one node has failed', [unchecked, failed], 'degraded', false],
  ['it is stopped', [stopped, empty], 'stopped', false],
  ['an offline node has missed its stop', [stopped, failed], 'stopped', false],
  ['it is stopped, and its only node is off', [{ ...stopped, ...poweredOff }], 'stopped', false],
  ['one node has yet to stop it', [stopped, serving], 'stopped', false],
  ['a start has reached one node', [stopped, started], 'ok', false],
  [
    'it is down on the node that has started it',
    [stopped, { ...started, ...down }],
    'outage',
    false,
  ],
  ['only an offline node has it stopped', [{ ...stopped, ...failed }, failed], 'outage', false],
  ['no node has a release', [empty, { ...empty, status: 'failed' }], 'undeployed', false],
] as const)('the state of a service when %s', (_, nodes, state, isInGrace) => {
  expect(statusOf(nodes).services).toMatchObject([{ name: 'notes', state, isInGrace }]);
});

test('a stopped service is no problem, and says who has stopped it', () => {
  const { headline, services } = statusOf([
    stopped,
    { services: [{ name: 'db', condition: 'ready' }] },
  ]);

  expect(headline).toEqual({ level: 'ok', text: 'db is up; notes is stopped.' });
  expect(services[0]).toMatchObject({ stop, nodes: [{ state: 'stopped' }] });
});

test.for<[string, TestNode]>([
  ['has not heard of the stop', serving],
  [
    'has only heard of an earlier start',
    { services: [{ name: 'notes', condition: 'ready', startedMs: 1 }] },
  ],
  ['is stopping it', { services: [{ name: 'notes', condition: 'empty', stop, isStopping: true }] }],
])('a stopped service still runs on a node that %s', ([, node]) => {
  const { headline, services } = statusOf([stopped, node]);

  expect(headline).toEqual({ level: 'warning', text: 'notes was stopped, but still runs.' });
  expect(services[0]).toMatchObject({
    stop,
    nodes: [{ node: 'web-2', state: 'stopping' }, { state: 'stopped' }],
  });
});

test('an outage is the headline and comes first, and one dead machine is less severe', () => {
  const db = { services: [{ name: 'db', condition: 'ready' }] } as const;

  const outage = statusOf([down, down, db, { ...db, status: 'failed' }]);

  expect(outage.headline).toEqual({ level: 'critical', text: 'notes is down.' });
  expect(outage.services.map(({ name }) => name)).toEqual(['notes', 'db']);
  expect(statusOf([serving, serving, failed]).headline).toEqual({
    level: 'warning',
    text: 'notes is degraded.',
  });
  expect(statusOf([serving, db]).headline).toEqual({ level: 'ok', text: 'All 2 services are up.' });
});

test('the headline does not say "all" if a service is not deployed', () => {
  const db = { services: [{ name: 'db', condition: 'ready' }] } as const;

  expect(statusOf([db, empty]).headline.text).toBe('db is up; notes is not deployed.');
});

test('a service whose first release is being installed is building', () => {
  const api = { services: [{ name: 'api', condition: 'empty', isBuilding: true }] } as const;

  expect(statusOf([api, empty]).headline.text).toBe('api is building; notes is not deployed.');
});

test('an instance that stays unknown becomes a warning, but one without a check does not', () => {
  const later = (nodes: TestNode[]) =>
    statusOf(nodes, { previous: statusOf(nodes), nowMs: nowMs + minuteMs });

  expect(statusOf([serving, unknown]).services).toMatchObject([{ serving: 1, warnings: [] }]);
  expect(later([serving, unknown])).toMatchObject({
    headline: { level: 'warning', text: 'notes needs attention.' },
    services: [{ warnings: [{ name: 'health', message: expect.stringContaining('on web-2') }] }],
  });
  expect(later([unchecked]).headline).toEqual({
    level: 'notice',
    text: 'notes has no health check, so its state is unknown.',
  });
});

test('an agent that has not joined reports neither "up" nor, at first, an outage', () => {
  const unknown = { level: 'warning', text: expect.stringContaining('is unknown') };
  const absent: TestNode = { status: 'reaped' };

  expect(statusOf([serving], { hasJoined: false }).headline).toEqual(unknown);
  expect(statusOf([absent], { isSettled: false })).toMatchObject({
    headline: unknown,
    services: [{ state: 'unknown' }],
  });
  expect(statusOf([absent], { hasJoined: false }).headline.level).toBe('critical');
});

test("a node's warning sets the level, unless the node is in maintenance", () => {
  const nodes = [{ warnings: [{ name: 'disk', message: 'full' }] }, serving];

  expect(statusOf(nodes).headline).toEqual({ level: 'warning', text: 'web-1 has a warning.' });
  expect(statusOf(nodes, { records: [maintenanceOf('web-1')] }).headline.level).toBe('notice');
});

test('versions are listed by how many nodes have them', () => {
  const { services } = statusOf([
    { version: '1.7' },
    { version: '1.8' },
    { version: '1.8' },
    empty,
  ]);

  expect(services).toMatchObject([{ versions: ['1.8', '1.7'], serving: 3, total: 4 }]);
});

test('a state keeps the time at which it was first seen, so a long drain outlasts its grace period', () => {
  const previous = statusOf([drained]);

  const { services } = statusOf([drained], { previous, nowMs: nowMs + 5 * minuteMs });

  expect(services).toMatchObject([{ state: 'outage', sinceMs: nowMs, isInGrace: false }]);
});

describe('a node that has left', () => {
  test('is stopped, and overdue after the grace period, even if it is no longer a member', () => {
    const { nodes } = statusOf([rebooting, poweredOff, { ...poweredOff, status: 'reaped' }]);

    expect(nodes).toMatchObject([
      { state: 'stopped', isOverdue: false, sinceMs: nowMs - minuteMs },
      { state: 'stopped', isOverdue: true },
      { state: 'stopped', isOverdue: true, services: ['notes'] },
    ]);
  });

  test.each<[string, TestNode, Partial<StatusFacts>]>([
    ['was removed', { isRemoved: true, services: [] }, {}],
    ['was retired', {}, { records: [{ type: 'retired', node: 'web-2', by: 'ada', atMs: 0 }] }],
    ['is ephemeral', { isEphemeral: true, awayMinutes: 0 }, {}],
    ['is not in the inventory, like a Serf agent', { node: 'web-1' }, {}],
  ])('is not reported missing if it %s', (_, node, facts) => {
    const status = statusOf([serving, { ...poweredOff, ...node }], facts);

    expect(status.nodes).toMatchObject([{ name: 'web-1' }]);
    expect(status.services).toMatchObject([{ state: 'ok', total: 1 }]);
  });
});

test('a retired node counts for as long as it is alive', () => {
  const records = [{ type: 'retired', node: 'web-2', by: 'ada', atMs: 0 }] as const;

  expect(statusOf([serving, down], { records })).toMatchObject({
    services: [{ state: 'degraded', total: 2 }],
    nodes: [{ state: 'alive' }, { state: 'alive' }],
  });
});

describe('an ephemeral node', () => {
  test('that fails is listed for the grace period', () => {
    const after = (awayMinutes: number) =>
      statusOf([serving, { ...failed, isEphemeral: true, awayMinutes }]).headline.level;

    expect([after(4), after(5)]).toEqual(['warning', 'ok']);
  });

  test('that was the last one of a service leaves it in an outage', () => {
    const { services, nodes } = statusOf([empty, { ...poweredOff, isEphemeral: true }]);

    expect(services).toMatchObject([{ state: 'outage', isInGrace: false }]);
    expect(nodes).toHaveLength(1);
  });
});

describe('maintenance', () => {
  const records = [maintenanceOf('web-1')];

  test.each([down, failed, poweredOff])('hides the problems of its node: %o', (node) => {
    expect(statusOf([node, serving], { records })).toMatchObject({
      headline: { level: 'notice', text: 'web-1 is in maintenance.' },
      services: [{ state: 'ok', serving: 1, total: 2 }],
    });
    expect(statusOf([node], { records }).services).toMatchObject([{ state: 'maintenance' }]);
  });

  test('does not hide those of other nodes', () => {
    expect(statusOf([serving, down], { records }).services).toMatchObject([{ state: 'outage' }]);
  });
});
