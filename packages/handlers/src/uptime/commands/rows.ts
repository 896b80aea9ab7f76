import {
  byCodePoint,
  type NodeSummary,
  readStatus,
  type ServiceInstance,
  servicesQuery,
  warningsQuery,
} from '@tserf/agent/experimental';
import type { ServiceStatus } from '@tserf/agent/plugin';
import { askMembers, type ClusterStatus, outputsOf } from '@tserf/agent/plugin';
import type { InputOf, OutputOf } from '@tserf/client';
import { CommandError, type RpcClient } from '@tserf/command';
import { isSerfAgentRefusal } from '../serf-agent.js';

export interface Row extends Partial<Omit<ServiceStatus, 'name' | 'state'>> {
  readonly state:
    | ServiceStatus['state']
    | 'rejected'
    | 'drained'
    | 'empty'
    | 'stopping'
    | 'stopped'
    | 'maintenance'
    | 'warning';
  readonly node: string;
  /** Undefined for a node without services that is missing or in maintenance. */
  readonly service?: string;
  /** The name of a warning, whose message is in `reason`. Such a row has no `service`. */
  readonly warning?: string;
}

export interface Uptime {
  /** Services that are down or rejected come first, and warnings last. */
  readonly rows: readonly Row[];
  /**
   * Whether any row is down or rejected. For the whole cluster, it is also true whenever
   * `tserf status` would fail.
   */
  readonly hasProblem: boolean;
}

/**
 * Reads the services of these nodes, or of all nodes. States come from `tserf status`, and details
 * from the nodes themselves.
 */
export async function readUptime(client: RpcClient, names: readonly string[]): Promise<Uptime> {
  const { status } = await readStatus(client);
  const instances = instancesByNode(status);
  const summaries = new Map(status.nodes.map((node) => [node.name, node]));
  const known = new Set([...summaries.keys(), ...instances.keys()]);
  const missing = names.find((name) => !known.has(name));
  if (missing !== undefined) throw new CommandError(`there is no member "${missing}"`);
  const shown = names.length === 0 ? known : new Set(names);
  const nodes = status.nodes.filter(({ name }) => shown.has(name));
  const live = nodes.filter(({ isAlive }) => isAlive).map(({ name }) => name);
  const [replies, warnings] = await Promise.all([
    askNodes(client, servicesQuery, live),
    readWarnings(client, nodes),
  ]);
  const rows = [...shown].flatMap((node) => {
    const summary = summaries.get(node);
    const own = instances.get(node) ?? new Map<string, ServiceInstance>();
    const checked = replies.get(node) ?? [];
    const found = summary?.isAlive
      ? liveRows(node, own, checked)
      : absentRows(node, summary, own, status.atMs);
    if (summary?.state !== 'maintenance') return found;
    const change = { state: 'maintenance', forMs: status.atMs - summary.sinceMs } as const;
    return (found.length === 0 ? [{ node }] : found).map((row): Row => ({ ...row, ...change }));
  });
  const rank = (row: Row) => `${isFailing(row) ? 0 : 1} ${row.node} ${row.service ?? ''}`;
  rows.sort((one, other) => byCodePoint(rank(one), rank(other)));
  const isClusterFailing =
    names.length === 0 && ['warning', 'critical'].includes(status.headline.level);
  return {
    rows: [...rows, ...warnings],
    hasProblem: isClusterFailing || rows.some(isFailing),
  };
}

export function isFailing({ state }: Row): boolean {
  return state === 'down' || state === 'rejected';
}

/** One node's services, by name. */
type Instances = ReadonlyMap<string, ServiceInstance>;

function instancesByNode({ services }: ClusterStatus): Map<string, Instances> {
  const byNode = new Map<string, Map<string, ServiceInstance>>();
  for (const { name, nodes } of services)
    for (const instance of nodes)
      byNode.set(instance.node, (byNode.get(instance.node) ?? new Map()).set(name, instance));
  return byNode;
}

function liveRows(node: string, instances: Instances, checked: readonly ServiceStatus[]): Row[] {
  // Several plugins may check the same service. It counts as down if any of them reports it as
  // down.
  const downLast = checked.toSorted(
    (a, b) => Number(a.state === 'down') - Number(b.state === 'down'),
  );
  const byName = new Map(downLast.map((service) => [service.name, service]));
  const reported = [...byName.values()].map(
    ({ name, ...details }): Row => ({ node, service: name, ...details }),
  );
  // Add the services that the node did not report. They may have no check, the node may not have
  // responded, or a script may have set the `down` tag.
  const others = [...instances.keys()].filter((service) => !byName.has(service));
  return [...reported, ...others.map((service): Row => ({ node, service, state: 'unknown' }))].map(
    (row) => {
      const { state, reason } = instances.get(row.service ?? '') ?? {};
      if (row.state === 'down') return row;
      if (state === 'down')
        return { ...row, state, reason: reason ?? 'the node lists it in its "down" tag' };
      if (state === 'rejected' || state === 'unknown')
        return { ...row, state, reason, forMs: undefined };
      const isUnavailable =
        state === 'drained' ||
        state === 'empty' ||
        state === 'stopping' ||
        state === 'stopped' ||
        state === 'starting';
      return isUnavailable ? { ...row, state, forMs: undefined } : row;
    },
  );
}

const absenceReasons: Partial<Record<NodeSummary['state'], string>> = {
  failed: 'the node has failed',
  stopped: 'the node has shut down',
  maintenance: 'the node is offline',
};

/** @param summary Undefined for an ephemeral node that was the last to run a service. */
function absentRows(
  node: string,
  summary: NodeSummary | undefined,
  instances: Instances,
  nowMs: number,
): Row[] {
  const reason = absenceReasons[summary?.state ?? 'stopped'];
  const down = (sinceMs: number): Row => ({
    node,
    state: 'down',
    forMs: nowMs - sinceMs || undefined,
    reason,
  });
  if (instances.size === 0) return [down(summary?.sinceMs ?? nowMs)];
  return [...instances].map(([service, { sinceMs }]) => ({
    ...down(summary?.sinceMs ?? sinceMs),
    service,
  }));
}

async function readWarnings(client: RpcClient, nodes: readonly NodeSummary[]): Promise<Row[]> {
  const warned = nodes
    .filter(({ warnings }) => warnings.length > 0)
    .sort((one, other) => byCodePoint(one.name, other.name));
  const replies = await askNodes(
    client,
    warningsQuery,
    warned.map(({ name }) => name),
  );
  return warned.flatMap(({ name: node, warnings }): Row[] => {
    const known = replies.get(node);
    if (known !== undefined)
      return known.map(({ name, message, forMs }) => ({
        node,
        warning: name,
        state: 'warning',
        reason: message,
        forMs,
      }));
    return warnings.map(({ name, message }) => ({
      node,
      warning: name,
      state: 'warning',
      reason: message,
    }));
  });
}

/**
 * Queries the nodes, skipping any that send no valid reply. The problems of skipped nodes can still
 * be read from the status.
 */
async function askNodes<Query extends typeof servicesQuery | typeof warningsQuery>(
  client: RpcClient,
  query: Query,
  names: readonly string[],
): Promise<ReadonlyMap<string, OutputOf<Query>>> {
  const ask = (nodes: readonly string[]) => client.ask(query, {} as InputOf<Query>, { nodes });
  try {
    return outputsOf(await askMembers(names, ask, { tries: 1 })).outputs;
  } catch (error) {
    if (!isSerfAgentRefusal(error)) throw error;
    return new Map();
  }
}
