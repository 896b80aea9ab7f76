import type { Detail, Entry, Node, Resource, Rollout, Run, State } from '@tserf/dashboard/api';
import { syncOf } from '@tserf/rollout/protocol';
import { statusOf } from './sample-status.ts';

/** All the data that an agent can send to the page. */
export interface Sample {
  readonly state: State;
  readonly entries: readonly Entry[];
  readonly detail: Detail;
}

export const sampleTime = Date.UTC(2026, 10, 23, 15, 4, 30);
export const minutesAgo = (minutes: number) => sampleTime - minutes * 60_000;

/** Returns a deterministic, random-looking number between 0 and 1. */
const scatter = (index: number) => (index * 0.618) % 1;

const deploy = {
  plugin: 'deploy',
  command: 'deploy',
  noun: 'app',
  canRestart: true,
  logsCommand: 'logs',
};

const reason = 'not healthy after 30s: http://127.0.0.1:8080/healthz answered 503';
const output = 'shop 2.8.1 listening on :8080\nError: relation "discounts" does not exist';
const refused = 'connection refused by 127.0.0.1:5432';

/**
 * Builds a cluster in which web-7 has failed, postgres is down on db-2, one rollout is running and
 * another has failed.
 */
export function sampleCluster(size = 24): Sample {
  const roles = { lb: 2, web: size - 16, api: 5, db: 3, cache: 3, worker: 3 };
  const nodes = Object.entries(roles)
    .flatMap(([role, length]) =>
      Array.from({ length }, (_, index) => ({ role, name: `${role}-${index + 1}` })),
    )
    .map(nodeOf);
  const live = nodes.filter(({ status }) => status === 'alive').map(({ name }) => name);
  const named = (role: string) => live.filter((name) => name.startsWith(role));
  const run: Run = {
    id: 'run-1',
    kind: 'event',
    name: 'cache-clear',
    from: 'lb-1',
    at: minutesAgo(2),
    to: {},
    targets: live,
    confirmed: live
      .map((node, index) => ({ node, ms: 1 + 30 * scatter(index) ** 2 }))
      .sort((a, b) => a.ms - b.ms),
    answers: [],
    isOver: true,
  };
  const resources = [api(named('api')), shop(named('web'))];
  const state = {
    self: 'lb-1',
    at: sampleTime,
    isComplete: true,
    refusals: {},
    ...statusOf({ at: sampleTime, nodes, resources }),
    kinds: [deploy],
    resources,
    runs: [run],
  };
  return { state, entries, detail };
}

/**
 * Builds the sample cluster with the shop rollout paused, the api rollout canceled, and two api
 * nodes out of date.
 */
export function pausedCluster(): Sample {
  const sample = sampleCluster();
  const [api, shop] = sample.state.resources as [Resource, Resource];
  const canaryIs = (state: 'done' | 'undone', { nodes }: Resource): Rollout['nodes'] =>
    nodes.map(({ name }, index) => ({ name, state: index === 0 ? state : 'waiting' }));
  shop.rollout = {
    ...rolloutOf('web', '2.8.1', 9, canaryIs('done', shop)),
    pausedUntil: minutesAgo(-52),
  };
  shop.nodes = shop.nodes.map((node, index) => ({
    ...node,
    version: index === 0 ? '2.8.1' : '2.8.0',
    state: 'current',
  }));
  api.rollout = {
    ...rolloutOf('api', '5.13', 191, canaryIs('undone', api)),
    end: { at: minutesAgo(190), result: 'canceled', reason: 'canceled by ben@laptop' },
  };
  const behind = { version: '5.11', desired: '5.12', state: 'behind' } as const;
  api.nodes = [
    ...api.nodes.slice(0, 3),
    {
      ...behind,
      name: 'api-4',
      reconciliation: 'failed',
      problem: 'the hook before_start exited with 1',
      output: 'migrate: cannot connect to db-2',
    },
    {
      ...behind,
      name: 'api-5',
      reconciliation: 'waiting',
      problem: 'waiting for the reconciliation of api on api-4',
    },
  ];
  return sample;
}

function nodeOf({ name, role }: { name: string; role: string }, index: number): Node {
  const site = index % 3;
  const hasFailed = name === 'web-7';
  return {
    name,
    address: `10.${site}.${index >> 7}.${10 + (index % 128)}`,
    port: 7946,
    status: hasFailed ? 'failed' : 'alive',
    isOverdue: false,
    since: minutesAgo(hasFailed ? 4 : 5_000),
    tags: { role, dc: ['fra1', 'ams1', 'hel1'][site] as string },
    coordinate: {
      vec: [0.006 * site ** 2, 0],
      height: 0.0004 + scatter(index) / 900,
      adjustment: 0,
    },
    ...(!hasFailed && {
      load: [0.2 + 2 * scatter(index), 0.6, 0.5],
      cores: 4,
      memory: { used: (2 + 4 * scatter(index + 3)) * 2 ** 30, total: 8 * 2 ** 30 },
      disk: { used: (12 + 40 * scatter(2 * index)) * 2 ** 30, total: 80 * 2 ** 30 },
    }),
    queries: ['load', 'memory'],
    problems:
      name === 'db-2'
        ? [{ kind: 'service', name: 'postgres', reason: refused, since: minutesAgo(22) }]
        : [],
  };
}

function rolloutOf(
  role: string,
  version: string,
  minutes: number,
  nodes: Rollout['nodes'],
): Rollout {
  const plan = { canary: 1, batch: Math.ceil(nodes.length / 4), maxFailures: 1 };
  const counts: Rollout['counts'] = {};
  for (const { state } of nodes) counts[state] = (counts[state] ?? 0) + 1;
  const origin = { by: 'ada@laptop', at: minutesAgo(minutes), coordinator: 'lb-1' };
  return {
    id: `rollout-${version}`,
    action: 'update',
    version,
    to: { role },
    plan,
    counts,
    nodes: nodes.slice(0, 200),
    ...origin,
  };
}

function specOf(role: string, version: string, previous: string): Resource['spec'] {
  return {
    id: `spec-${version}`,
    version,
    previous,
    to: { role },
    by: 'ben@laptop',
    at: minutesAgo(900),
  };
}

/** Summarizes a resource's nodes, as an agent does. */
export function withSync(resource: Omit<Resource, 'sync'> & Partial<Resource>): Resource {
  const { nodes, sync } = resource;
  const states = nodes.map(({ state, problem }) => ({ isCurrent: state === 'current', problem }));
  return { ...resource, sync: { ...syncOf(states), stop: sync?.stop, leasedTo: sync?.leasedTo } };
}

const skipped = { name: 'web-7', state: 'skipped', reason: 'it has failed' } as const;

function shop(names: readonly string[]): Resource {
  const steps = names.map((name, index): Rollout['nodes'][number] =>
    name === 'web-4'
      ? { name, state: 'failed', reason, output }
      : { name, state: index < 0.7 * names.length ? 'done' : 'applying' },
  );
  return withSync({
    name: 'shop',
    kind: deploy,
    spec: specOf('web', '2.8.0', '2.7.4'),
    nodes: steps.map(({ name, state }) => ({
      name,
      version: state === 'done' ? '2.8.1' : '2.8.0',
      desired: '2.8.0',
      state: state === 'applying' ? 'changing' : 'current',
    })),
    rollout: rolloutOf('web', '2.8.1', 9, [...steps, skipped]),
  });
}

function api(names: readonly string[]): Resource {
  const steps = names.map((name, index): Rollout['nodes'][number] =>
    index === 0
      ? { name, state: 'failed', reason: 'no space left on device' }
      : { name, state: 'waiting' },
  );
  return withSync({
    name: 'api',
    kind: deploy,
    spec: specOf('api', '5.12', '5.11'),
    nodes: names.map((name) => ({ name, version: '5.12', desired: '5.12', state: 'current' })),
    rollout: {
      ...rolloutOf('api', '5.13', 191, steps),
      end: { at: minutesAgo(190), result: 'failed' },
    },
  });
}

export function entry(
  minutes: number,
  kind: Entry['kind'],
  type: Entry['type'],
  rest: Partial<Entry>,
): Entry {
  return {
    id: `entry-${minutes}`,
    at: minutesAgo(minutes),
    kind,
    type,
    nodes: [],
    facts: {},
    ...rest,
  };
}

const entries = [
  entry(2, 'event', 'sent', { name: 'cache-clear', by: 'ci', output: 'products/*' }),
  entry(4, 'node', 'failed', { nodes: ['web-7'], facts: { Address: '10.2.0.18:7946' } }),
  entry(9, 'release', 'started', { name: 'shop', version: '2.8.1', by: 'ada@laptop' }),
  entry(22, 'node', 'down', { name: 'postgres', nodes: ['db-2'] }),
  entry(35, 'plugin', 'error', {
    name: 'backup',
    title: 'Backup of orders failed',
    nodes: ['db-2'],
    facts: { Reason: 'the bucket is full', 'Reported by': 'backup on db-2' },
  }),
  entry(95, 'plugin', 'info', {
    name: 'backup',
    title: 'Backed up photos',
    nodes: ['db-2'],
    facts: { Size: '1.2 GB', 'Reported by': 'backup on db-2' },
  }),
  entry(190, 'release', 'failed', {
    name: 'api',
    version: '5.13',
    by: 'ada@laptop',
    nodes: ['api-1'],
    facts: { Reason: output },
  }),
  entry(300, 'query', 'received', { name: 'queue-length' }),
  entry(480, 'node', 'joined', { nodes: ['worker-2', 'worker-3'] }),
  entry(900, 'release', 'succeeded', { name: 'shop', version: '2.8.0', by: 'ben@laptop' }),
  entry(1_300, 'node', 'returned', { nodes: ['db-2'] }),
];

const idle = {
  kind: 'script',
  state: 'idle',
  waiting: 0,
  failed: 0,
  timedOut: 0,
  dropped: 0,
  counters: {},
  gauges: [],
};

const detail: Detail = {
  checks: [
    { name: 'disk', state: 'up', day: 1, isFlapping: false, lastHour: '-----'.padEnd(60, '1') },
    {
      name: 'postgres',
      state: 'down',
      isFlapping: false,
      forMs: 22 * 60_000,
      reason: refused,
      lastHour: '1'.repeat(38).padEnd(60, '0'),
    },
  ],
  handlers: [
    { ...idle, name: 'uptime', succeeded: 412 },
    {
      ...idle,
      kind: 'plugin',
      name: 'backup',
      succeeded: 30,
      counters: { uploads: 1_204 },
      gauges: [
        { name: 'size_bytes', value: 1_288_490_188, labels: { volume: 'photos' } },
        { name: 'quota_used', value: 0.9731, labels: {} },
      ],
    },
    {
      ...idle,
      name: 'backup.sh',
      succeeded: 21,
      failed: 2,
      lastError: 'exit status 7',
      lastErrorAt: minutesAgo(12),
    },
  ],
  log: [
    `2026/11/23 14:42:30 [WARN] uptime: postgres is down: ${refused}`,
    '2026/11/23 14:52:30 [ERR] agent: backup.sh: exit status 7',
    '2026/11/23 15:00:30 [INFO] agent: Received event: member-failed',
  ],
};
