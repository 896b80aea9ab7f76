import { clusterStatus, type KnownNode, type NodeRecord } from '@tserf/agent/experimental';
import type { Check, Node, Service, State } from '@tserf/dashboard/api';

/** Maps each role to its service. */
const serviceNames: Readonly<Record<string, string>> = {
  lb: 'haproxy',
  web: 'shop',
  api: 'api',
  db: 'postgres',
  cache: 'redis',
  worker: 'mailer',
};

const minuteMs = 60_000;

type Facts = Pick<State, 'at' | 'nodes' | 'resources'>;

/** What a node publishes in addition to what follows from its `Node`, by node name. */
export type Published = Readonly<Record<string, Partial<KnownNode>>>;

/** Derives the rest of the state from its nodes, using the same function as real agents. */
export function statusOf(
  facts: Facts,
  records: readonly NodeRecord[] = [],
  published: Published = {},
): Pick<State, 'headline' | 'services' | 'nodes'> {
  const { at, nodes } = facts;
  const known = {
    graceMs: 5 * minuteMs,
    members: nodes.map((node) => ({ ...node, tags: { ...node.tags, ...problemTags(node) } })),
    inventory: nodes.map((node) => ({ ...inventoryOf(node, facts), ...published[node.name] })),
    records,
  };
  // Some states get a warning only once they have lasted.
  const previous = clusterStatus({ ...known, nowMs: at - minuteMs });
  const status = clusterStatus({ ...known, nowMs: at, previous });
  const summaries = new Map(status.nodes.map((summary) => [summary.name, summary]));
  return {
    headline: status.headline,
    services: status.services.map((service, index) => withHistory(service, index, facts)),
    nodes: nodes.map((node) => {
      const { state, isOverdue = false, maintenance } = summaries.get(node.name) ?? {};
      return { ...node, state, isOverdue, maintenance };
    }),
  };
}

/** Returns the check results reported by a service's live nodes. */
export function checksOf({ name, nodes }: Service, at: number): (Check & { node: string })[] {
  return nodes
    .filter(({ state }) => state !== 'offline' && state !== 'unchecked')
    .map(({ node, state, sinceMs }, index) => {
      const check = { node, name, isFlapping: false };
      if (state !== 'down')
        return { ...check, state: 'up', day: 1, responseMs: 9 + index, lastHour: '1'.repeat(60) };
      const minutes = (at - sinceMs) / minuteMs;
      const lastHour = '1'.repeat(60 - minutes).padEnd(60, '0');
      return { ...check, state: 'down', day: 1 - minutes / 1_440, lastHour };
    });
}

function problemTags({ problems }: Node) {
  return { down: problems.flatMap(({ kind, name }) => (kind === 'service' ? name : [])).join() };
}

function inventoryOf(
  { name: node, status, since = 0, tags, problems }: Node,
  facts: Facts,
): KnownNode {
  const name = serviceNames[tags['role'] ?? ''];
  const resource = facts.resources.find((each) => each.name === name);
  const version = resource?.nodes.find((each) => each.name === node)?.version;
  return {
    node,
    services: name
      ? [{ name, condition: 'ready', version: version ?? resource?.spec?.version }]
      : [],
    warnings: problems.flatMap(({ kind, name, reason = '' }) =>
      kind === 'warning' ? { name, message: reason } : [],
    ),
    absence: status === 'alive' ? undefined : { cause: 'failed', sinceMs: since },
  };
}

/** Backdates each failure to when its node's problem started, and adds the check results. */
function withHistory(service: Service, index: number, { at, nodes }: Facts): Service {
  if (service.state === 'unchecked') return service;
  const instances = service.nodes.map((instance) => {
    if (instance.state !== 'down') return instance;
    const problems = nodes.find(({ name }) => name === instance.node)?.problems;
    return { ...instance, sinceMs: problems?.[0]?.since ?? at };
  });
  const failures = instances.filter(({ state }) => state === 'down').map(({ sinceMs }) => sinceMs);
  const lastHour = Array.from({ length: 60 }, (_, minute) => {
    const failed = failures.filter((sinceMs) => sinceMs <= at - (60 - minute) * minuteMs).length;
    if (failed === 0) return '1';
    return failed === instances.length ? '0' : '~';
  }).join('');
  const lostMs = failures.reduce((sum, sinceMs) => sum + at - sinceMs, 0) / instances.length;
  const share = (days: number) => 1 - lostMs / (days * 1_440 * minuteMs);
  return {
    ...service,
    sinceMs: failures.length > 0 ? Math.max(...failures) : at,
    nodes: instances,
    checks: {
      lastHour,
      day: share(1),
      week: share(7),
      month: share(30),
      responseMs: service.serving > 0 ? 1.4 + ((index * 17) % 40) : undefined,
    },
  };
}
