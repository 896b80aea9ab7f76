import type { Engine } from '../engine/engine.js';
import { inParallel } from '../engine/in-parallel.js';
import { type Cluster, type ClusterNode, requireCluster } from '../inventory/find.js';
import { mapContainers, vethOf } from '../network/container-map.js';
import { readTraffic, type Traffic } from '../network/host-interfaces.js';
import { seesAlive } from './converge.js';
import { type MemberView, pollAgent } from './members.js';

export interface NodeStatus extends ClusterNode {
  /**
   * Result of the image's health check: `healthy`, `unhealthy` or `starting`; `undefined` if the
   * image has none.
   */
  readonly health: string | undefined;
  /** The host side of the container's veth pair, or `undefined` if unknown. */
  readonly veth: string | undefined;
  /** The traffic counters of that interface, or `undefined` if unknown. */
  readonly traffic: Traffic | undefined;
  /**
   * The number of other agents that responded. `seenAliveBy` counts those that see this node alive.
   */
  readonly askedOthers: number;
  readonly seenAliveBy: number;
}

export interface ClusterStatus extends Omit<Cluster, 'nodes'> {
  readonly nodes: readonly NodeStatus[];
  /** Whether all agents respond and see all nodes alive. */
  readonly isComplete: boolean;
}

/**
 * Returns a cluster's status, based on the member list of every running agent. Rejects with
 * `OperationError`.
 */
export async function clusterStatus(
  docker: Engine,
  name: string,
  { signal }: { readonly signal?: AbortSignal | undefined } = {},
): Promise<ClusterStatus> {
  const cluster = await requireCluster(docker, name);
  const views = new Map<string, MemberView>();
  const health = new Map<string, string>();
  const running = cluster.nodes.filter(({ state }) => state === 'running');
  await inParallel(running, 4, async (node) => {
    const agent = await pollAgent(docker, node, signal);
    if (agent.health !== undefined) health.set(node.name, agent.health);
    if (agent.members !== undefined) views.set(node.name, agent.members);
  });
  const map = await mapContainers(docker, { cluster: name });
  const describe = async (node: ClusterNode): Promise<NodeStatus> => {
    const others = [...views.keys()].filter((observer) => observer !== node.name);
    const alive = others.filter((observer) => seesAlive(views, observer, node.name));
    const veth = vethOf(node, map);
    return {
      ...node,
      health: health.get(node.name),
      veth,
      traffic: veth === undefined ? undefined : await readTraffic(veth),
      askedOthers: others.length,
      seenAliveBy: alive.length,
    };
  };
  const nodes = await Promise.all(cluster.nodes.map(describe));
  const isComplete =
    views.size === nodes.length &&
    nodes.every(({ askedOthers, seenAliveBy }) => seenAliveBy === askedOthers);
  return { ...cluster, nodes, isComplete };
}
