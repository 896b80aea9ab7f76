import { describe, expect, test } from 'vitest';
import type { PublishedPool } from '../../src/health/pools/pool.js';
import type { InterimHealth } from '../../src/health/vocabulary.js';
import { clusterStatus } from '../../src/status/cluster-status.js';
import type { StatusFacts } from '../../src/status/facts.js';

type Pool = Partial<PublishedPool> & { readonly status?: string };

const webs = ['web-1', 'web-2'];
const healthy: PublishedPool = {
  name: 'proxy',
  service: 'shop',
  state: 'up',
  unused: [],
  isTruncated: false,
};
const dead: Pool = { state: 'down' };
const rejects = (...nodes: string[]): Pool => ({
  unused: nodes.map((node) => ({ node, state: 'rejected' })),
});

function statusOf(pools: readonly Pool[], facts: Partial<StatusFacts> = {}) {
  return clusterStatus({
    nowMs: 0,
    graceMs: 300_000,
    members: [
      ...webs.map((name) => ({ name, status: 'alive', tags: {} })),
      ...pools.map(({ status = 'alive' }, at) => ({ name: `lb-${at}`, status, tags: {} })),
    ],
    inventory: [
      ...webs.map((node) => ({ node, services: [{ name: 'shop', condition: 'ready' } as const] })),
      ...pools.map((pool, at) => ({
        node: `lb-${at}`,
        services: [],
        pools: [{ ...healthy, ...pool }],
      })),
    ],
    records: [],
    ...facts,
  });
}

test.each<[string, Pool[], string, string]>([
  ['uses all servers', [{}], 'ok', 'ok'],
  ['rejects one server', [rejects('web-1')], 'degraded', 'warning'],
  ['rejects all servers', [rejects(...webs)], 'outage', 'critical'],
  ['excludes one server', [{ unused: [{ node: 'web-1', state: 'excluded' }] }], 'ok', 'ok'],
  ['cannot list all rejections', [{ isTruncated: true }], 'unknown', 'warning'],
  [
    'rejects all servers, and so does another',
    [rejects(...webs), rejects(...webs)],
    'outage',
    'critical',
  ],
  ['rejects all servers, but another does not', [rejects(...webs), {}], 'ok', 'warning'],
  ['is dead', [dead], 'outage', 'critical'],
  ['is dead beside a live one', [dead, {}], 'ok', 'warning'],
  ['is dead beside a silent one', [dead, { status: 'failed' }], 'unknown', 'warning'],
  ['of another service is dead', [{ ...dead, service: 'blog' }], 'ok', 'ok'],
  ['cannot be read', [{ state: 'unknown' }], 'unknown', 'warning'],
  ['has gone silent', [{ ...rejects(...webs), status: 'left' }], 'unknown', 'warning'],
])('when a balancer %s', (_, pools, state, level) => {
  expect(statusOf(pools)).toMatchObject({ headline: { level }, services: [{ state }] });
});

test('a rejection has a grace period for restarts, but a dead balancer has none', () => {
  const previous = statusOf([rejects(...webs)]);
  const later = statusOf([rejects(...webs)], { previous, nowMs: 30_000 });
  const all = [previous, later, statusOf([dead])];
  expect(all.map(({ services }) => services[0]?.isInGrace)).toEqual([true, false, false]);
});

test('passing through unknown does not renew the grace period of a rejection', () => {
  const first = statusOf([rejects(...webs)]);
  const previous = statusOf([{ status: 'left' }], { previous: first, nowMs: 20_000 });
  const later = statusOf([rejects(...webs)], { previous, nowMs: 30_000 });
  expect(later.services).toMatchObject([{ state: 'outage', isInGrace: false }]);
});

test('a balancer in maintenance has no say while there is another', () => {
  const records = [{ type: 'maintenance', node: 'lb-0', by: 'ada', atMs: 0, untilMs: 1 }] as const;

  expect(statusOf([rejects(...webs), {}], { records }).services).toMatchObject([
    { state: 'ok', warnings: [] },
  ]);
  expect(statusOf([{}, dead], { records }).services).toMatchObject([{ state: 'outage' }]);
});

const listing = (node: string, state: 'excluded' | 'unselected'): Pool => ({
  unused: [{ node, state }],
  kept: [],
});

test('a node that only an unrelated pool has nothing against is rejected', () => {
  expect(statusOf([rejects('web-1'), listing('web-1', 'unselected')]).services).toMatchObject([
    { state: 'degraded', serving: 1, warnings: [] },
  ]);
});

test('a worker that no pool selects gives an outage no grace period', () => {
  const members = ['web-1', 'web-2', 'lb-0'].map((name) => ({
    name,
    status: name === 'web-1' ? 'failed' : 'alive',
    tags: {},
  }));

  expect(statusOf([listing('web-2', 'unselected')], { members }).services).toMatchObject([
    { state: 'outage', isInGrace: false },
  ]);
});

test.each([
  ['excluded', 'outage'],
  ['unselected', 'maintenance'],
] as const)('with one node in maintenance and the other %s, the state is %s', (listed, state) => {
  const records = [{ type: 'maintenance', node: 'web-1', by: 'ada', atMs: 0, untilMs: 1 }] as const;

  expect(statusOf([listing('web-2', listed)], { records }).services).toMatchObject([{ state }]);
});

test.each([
  [12_000, false],
  [40_000, true],
])('after serving for %i ms, whether a rejection has a grace period is %s', (forMs, isInGrace) => {
  const served = statusOf([{}], { previous: statusOf([rejects(...webs)]) });
  const previous = statusOf([rejects(...webs)], { previous: served, nowMs: forMs });

  const later = statusOf([rejects(...webs)], { previous, nowMs: forMs + 1_000 });

  expect(later.services).toMatchObject([{ state: 'outage', isInGrace }]);
});

const site = { url: 'https://shop.example.com', state: 'up' } as const;

test.each<[string, Pool, string, string]>([
  ['has a hint', { sites: [{ ...site, hint: 'behind NAT' }] }, 'up', 'ok'],
  ['has a warning', { sites: [{ ...site, warning: 'expires soon' }] }, 'up', 'warning'],
  ['does not answer', { sites: [{ ...site, state: 'down' }] }, 'down', 'warning'],
  ['is on a dead balancer', { ...dead, sites: [site] }, 'down', 'critical'],
  ['is on a silent balancer', { status: 'failed', sites: [site] }, 'unknown', 'warning'],
])('when a site %s', (_, pool, state, level) => {
  const sites = [{ url: site.url, balancer: 'lb-0', state }];
  expect(statusOf([pool])).toMatchObject({ headline: { level }, services: [{ sites }] });
});

test.each<[string, object, Pool, string]>([
  ['works', {}, {}, 'ok'],
  ['is down', { tags: { drain: 'true', down: 'shop' } }, {}, 'maintenance'],
  ['has lost its agent', { status: 'failed' }, {}, 'unknown'],
  ['has a silent balancer', {}, { status: 'failed' }, 'unknown'],
  ['is not yet known to be kept', {}, { kept: undefined }, 'unknown'],
  ['is not kept', {}, { kept: [] }, 'maintenance'],
])('when all nodes are in maintenance, and the one in the pool %s', (_, member, pool, state) => {
  const records = webs.map(
    (node) => ({ type: 'maintenance', node, by: 'ada', atMs: 0, untilMs: 1 }) as const,
  );
  const members = [
    ...webs.map((name) => ({ name, status: 'alive', tags: { drain: 'true' }, ...member })),
    { name: 'lb-0', status: pool.status ?? 'alive', tags: {} },
  ];

  expect(statusOf([{ kept: ['web-1'], ...pool }], { records, members }).services).toMatchObject([
    { state, serving: state === 'ok' ? 1 : 0, isInGrace: state === 'unknown', warnings: [] },
  ]);
});

/** The members, if both servers are in the same state. */
const membersWith = (member: object, balancer = 'alive') => [
  ...webs.map((name) => ({ name, status: 'alive', tags: {}, ...member })),
  { name: 'lb-0', status: balancer, tags: {} },
];

test.each<[string, Pool, string | undefined]>([
  ['still uses one', { kept: ['web-2'] }, 'proxy on lb-0 still sends requests to web-2'],
  ['has not noticed', {}, 'proxy on lb-0 last reported that it has servers'],
  ['is silent', { status: 'failed', kept: [] }, 'proxy on lb-0 is silent'],
  ['has let go of them', { kept: [] }, undefined],
  ['is dead', dead, undefined],
])('when the agents of all servers have failed, and the balancer %s', (_, pool, doubt) => {
  const members = membersWith({ status: 'failed' }, pool.status);

  const [shop] = statusOf([pool], { members }).services;

  const reason = doubt && expect.stringContaining(doubt);
  expect([shop?.state, shop?.reason]).toEqual([doubt ? 'unknown' : 'outage', reason]);
});

test('a possible outage has the grace period that an outage would have', () => {
  const members = membersWith({ status: 'left' }, 'left');
  const previous = statusOf([{}], { members });
  const later = statusOf([{}], { members, previous, nowMs: 300_000 });

  expect(previous.services).toMatchObject([{ state: 'unknown', isInGrace: true }]);
  expect(later.services).toMatchObject([{ state: 'unknown', isInGrace: false }]);
});

test('servers that all fail their checks are an outage, even if the balancer is silent', () => {
  const members = membersWith({ tags: { down: 'shop' } }, 'failed');

  expect(statusOf([{}], { members }).services).toMatchObject([{ state: 'outage' }]);
});

describe('during a change', () => {
  function changing(interim: InterimHealth, tags: object, pool: Pool, facts = {}) {
    const node = 'web-1';
    const services = [{ name: 'shop', condition: 'ready', interim } as const];
    return statusOf([], {
      members: [{ name: node, status: 'alive', tags: { ...tags } }],
      inventory: [{ node, services, pools: [{ ...healthy, ...pool }] }],
      ...facts,
    });
  }

  test('an instance that fails is down, but gets a grace period', () => {
    const previous = changing('failing', {}, {});
    const later = changing('failing', {}, {}, { previous, nowMs: 30_000 });

    expect(previous.services).toMatchObject([{ state: 'outage', serving: 0, isInGrace: true }]);
    expect(later.services).toMatchObject([{ state: 'outage', isInGrace: false }]);
  });

  test("an instance that fails doesn't renew the grace period of its rejection", () => {
    const previous = changing('passing', {}, rejects('web-1'));
    const later = changing('failing', {}, rejects('web-1'), { previous, nowMs: 30_000 });

    expect(later.services).toMatchObject([{ state: 'outage', isInGrace: false }]);
  });

  test('the failure of the only node that is not drained is an outage', () => {
    const service = { name: 'shop', condition: 'ready' } as const;
    const { services } = statusOf([], {
      members: [
        { name: 'web-1', status: 'alive', tags: {} },
        { name: 'web-2', status: 'alive', tags: { drain: 'true' } },
      ],
      inventory: [
        { node: 'web-1', services: [{ ...service, interim: 'failing' }], pools: [healthy] },
        { node: 'web-2', services: [service] },
      ],
    });

    expect(services).toMatchObject([{ state: 'outage' }]);
  });

  test('a repaired instance serves only if its pool keeps it', () => {
    const tags = { down: 'shop' };

    expect(changing('passing', tags, { kept: ['web-1'] }).headline.text).toBe('shop is up.');
    expect(changing('passing', tags, { kept: [] }).headline.text).toBe('shop is starting.');
  });
});

test('a last server that a rollout has drained is starting while its pool uses it, but not forever', () => {
  const members = [...webs, 'lb-0'].map((name) => ({
    name,
    status: 'alive',
    tags: { drain: 'shop' },
  }));
  const keeping = [{ kept: ['web-1'] }];

  const closed = statusOf([{ kept: [] }], { members });
  const open = statusOf(keeping, { members, previous: closed, nowMs: 1_000 });
  const overdue = statusOf(keeping, { members, previous: open, nowMs: 300_000 });
  const later = statusOf(keeping, { members, previous: overdue, nowMs: 301_000 });

  expect(closed.headline.text).toBe('shop is down.');
  expect(open.services).toMatchObject([{ state: 'starting', serving: 0, isInGrace: true }]);
  for (const { services } of [overdue, later])
    expect(services).toMatchObject([{ state: 'outage', isInGrace: false }]);
});

test.each([
  ['its pool is slow to answer', { state: 'unknown', reason: 'timed out' }, undefined],
  ['its agent is starting', {}, 'no-plugin'],
] as const)('a last server in maintenance is unknown, and not down, while %s', (_, pool, doubt) => {
  const node = 'web-1';
  const pools = [
    { ...healthy, ...pool, kept: [node] },
    { ...healthy, name: 'other' },
  ];
  const { services } = statusOf([], {
    members: [{ name: node, status: 'alive', tags: { drain: 'true' } }],
    inventory: [{ node, services: [{ name: 'shop', condition: 'ready', doubt }], pools }],
    records: [{ type: 'maintenance', node, by: 'ada', atMs: 0, untilMs: 1 }],
  });

  expect(services).toMatchObject([{ state: 'unknown' }]);
});

test('a last server that restarts in maintenance is starting', () => {
  const node = 'web-1';
  const pools = [{ ...healthy, kept: [node] }];
  const { services } = statusOf([], {
    members: [{ name: node, status: 'alive', tags: { drain: 'true' } }],
    inventory: [{ node, services: [{ name: 'shop', condition: 'starting' }], pools }],
    records: [{ type: 'maintenance', node, by: 'ada', atMs: 0, untilMs: 1 }],
  });

  expect(services).toMatchObject([{ state: 'starting', serving: 0 }]);
});

test.each<[string, string[], Pool[], string, string]>([
  ['servers have no pool', webs, [], 'notice', 'web-1 and web-2 are in maintenance.'],
  [
    'servers have left their pool',
    webs,
    [{ kept: [] }],
    'warning',
    'shop is down for maintenance.',
  ],
  ['only balancer is dead', ['lb-0'], [dead], 'warning', 'shop is down for maintenance.'],
  ['only balancer works', ['lb-0'], [{}], 'notice', 'lb-0 is in maintenance.'],
])('a service whose %s during their maintenance', (_, nodes, pools, level, text) => {
  const records = nodes.map(
    (node) => ({ type: 'maintenance', node, by: 'ada', atMs: 0, untilMs: 1 }) as const,
  );

  expect(statusOf(pools, { records }).headline).toEqual({ level, text });
});
