import type { KnownNode, NodeRecord } from '@tserf/agent/experimental';
import type { Node, Resource, Rollout } from '@tserf/dashboard/api';
import { entry, minutesAgo, type Sample, sampleCluster } from './sample-cluster.ts';
import { type Published, statusOf } from './sample-status.ts';

// Variations of the sample cluster with no rollout in progress.

/** Builds a healthy cluster, apart from the per-node overrides in `changes`. */
export function clusterWith(
  changes: Readonly<Record<string, Partial<Node>>>,
  records: readonly NodeRecord[] = [],
  published: Published = {},
): Sample {
  const sample = sampleCluster();
  const resources = sample.state.resources.map(withoutRollout);
  const nodes = sample.state.nodes.map(
    (node): Node => ({ ...node, status: 'alive', problems: [], ...changes[node.name] }),
  );
  const status = statusOf({ ...sample.state, nodes, resources }, records, published);
  return { ...sample, state: { ...sample.state, ...status, resources } };
}

/** Builds the overrides for a node whose service check has been failing for `minutes`. */
export const failing = (name: string, reason: string, minutes: number): Partial<Node> => ({
  problems: [{ kind: 'service', name, reason, since: minutesAgo(minutes) }],
});

/**
 * Builds a cluster with three faults: no node serves postgres, web-7 has failed, and a rollout of
 * api failed and was rolled back. Only the first affects users.
 */
export function threeFaults(rollbackMinutes = 12): Sample {
  const reason = 'exit status 2: /var/run/postgresql:5432 - no response';
  const sample = clusterWith({
    'db-1': failing('postgres', reason, 7),
    'db-2': failing('postgres', reason, 22),
    'db-3': failing('postgres', reason, 7),
    'web-7': { status: 'failed' },
  });
  const rollout = sampleCluster().state.resources[0]?.rollout as Rollout;
  (sample.state.resources[0] as Resource).rollout = {
    ...rollout,
    at: minutesAgo(rollbackMinutes + 1),
    end: { at: minutesAgo(rollbackMinutes), result: 'failed' },
  };
  const entries = [
    entry(4, 'node', 'failed', { nodes: ['web-7'] }),
    entry(7, 'node', 'down', { name: 'postgres', nodes: ['db-1', 'db-3'] }),
    entry(rollbackMinutes, 'release', 'failed', { name: 'api', version: '5.13' }),
    entry(rollbackMinutes + 1, 'release', 'started', { name: 'api', version: '5.13' }),
    entry(22, 'node', 'down', { name: 'postgres', nodes: ['db-2'] }),
  ];
  return { ...sample, entries };
}

/**
 * Builds a cluster in which web-2 is in maintenance, web-3 is drained, web-7 has shut down, shop is
 * failing on web-5, and web-1's disk is almost full.
 */
export function plannedWork(): Sample {
  const reason = 'the disk containing / is 94 % full; the threshold is 90 %';
  return clusterWith(
    {
      'web-1': {
        disk: { used: 75 * 2 ** 30, total: 80 * 2 ** 30 },
        problems: [{ kind: 'warning', name: 'disk', reason, since: minutesAgo(50) }],
      },
      'web-3': { tags: { role: 'web', dc: 'ams1', drain: 'shop' } },
      'web-5': failing('shop', 'status 503', 3),
      'web-7': { status: 'left', since: minutesAgo(9) },
    },
    [
      {
        type: 'maintenance',
        node: 'web-2',
        by: 'ada@laptop',
        atMs: minutesAgo(10),
        untilMs: minutesAgo(-50),
        reason: 'kernel upgrade',
      },
    ],
  );
}

/**
 * Builds a cluster in which no check fails, and yet little is well. lb-2's HAProxy is dead, and
 * lb-1's rejects web-2. web-3 is drained because it is behind, and web-4's checks are inconclusive.
 * Nobody knows whether redis works, and mailer has no check.
 */
export function hiddenFaults(): Sample {
  const pool = { name: 'haproxy', service: 'shop', unused: [], isTruncated: false };
  const reason = 'Layer4 connection problem (Connection refused)';
  const running = (name: string, facts: Partial<KnownNode['services'][number]>) => ({
    services: [{ name, condition: 'ready' as const, ...facts }],
  });
  const onThree = (role: string, known: Partial<KnownNode>) =>
    Object.fromEntries([1, 2, 3].map((number) => [`${role}-${number}`, known]));
  const sample = clusterWith(
    { 'web-3': { tags: { role: 'web', dc: 'ams1', drain: 'shop' } } },
    [],
    {
      'lb-1': {
        pools: [{ ...pool, state: 'up', unused: [{ node: 'web-2', state: 'rejected', reason }] }],
      },
      'lb-2': {
        pools: [{ ...pool, state: 'down', reason: 'nothing listens on /run/haproxy.sock' }],
      },
      'web-1': running('shop', { version: '2.8.0' }),
      'web-3': running('shop', { version: '2.7.0', isBehind: true }),
      'web-4': running('shop', { version: '2.8.0', doubt: 'inconclusive' }),
      'web-5': running('shop', { version: '2.8.0' }),
      'web-6': running('shop', { version: '2.8.0' }),
      ...onThree('cache', running('redis', { doubt: 'no-plugin' })),
      ...onThree('worker', running('mailer', { doubt: 'no-check' })),
    },
  );
  const shop = sample.state.resources.find(({ name }) => name === 'shop') as Resource;
  shop.nodes = shop.nodes.map((node) =>
    node.name === 'web-3' ? { ...node, version: '2.7.0', desired: '2.8.0', state: 'behind' } : node,
  );
  return sample;
}

/** Builds a cluster of three agents without plugins, like the one that `tserf dev` runs. */
export function withoutServices(): Sample {
  const sample = sampleCluster();
  const nodes = sample.state.nodes
    .slice(0, 3)
    .map((node) => ({ ...node, tags: { dc: node.tags['dc'] as string } }));
  const facts = { ...sample.state, nodes, kinds: [], resources: [], runs: [] };
  const entries = [entry(1, 'node', 'joined', { nodes: ['lb-2', 'web-1'] })];
  return { ...sample, entries, state: { ...facts, ...statusOf(facts) } };
}

function withoutRollout({ rollout: _, ...resource }: Resource): Resource {
  const version = resource.spec?.version;
  return {
    ...resource,
    nodes: resource.nodes.map((node) => ({ ...node, version, state: 'current' })),
  };
}
