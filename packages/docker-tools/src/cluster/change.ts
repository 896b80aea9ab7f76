import type { Engine } from '../engine/engine.js';
import { type Cluster, requireContainers } from '../inventory/find.js';
import { checkCluster } from '../inventory/settings.js';
import { restorePackets } from '../network/packet-loss.js';
import { removeNodes } from './down.js';
import { type StartOptions, startNodes } from './lifecycle.js';
import { expectedNodes, waitForLeave } from './members.js';
import { clusterUp, type UpOptions } from './up.js';

/**
 * Scales a cluster to `nodes` nodes. New nodes get the cluster's existing settings, and the
 * highest-numbered nodes leave first. Resolves once all agents agree on the membership. Rejects
 * with `OperationError`.
 */
export async function clusterScale(
  docker: Engine,
  name: string,
  nodes: number,
  options: UpOptions = {},
): Promise<Cluster> {
  checkCluster(name, nodes);
  const { settings, nodes: existing } = await requireContainers(docker, name);
  const leaving = existing.filter(({ index }) => index > nodes);
  const { signal, onStep, timeoutMs = 60_000 } = options;
  await removeNodes(docker, leaving, { networks: [], volumes: [] }, { signal, onStep });
  const cluster = await clusterUp(docker, name, nodes, settings, options);
  if (leaving.length === 0) return cluster;
  const left = leaving.map((node) => node.name);
  await waitForLeave(docker, cluster.nodes, left, { timeoutMs, signal });
  return cluster;
}

/**
 * Repairs a cluster by starting stopped containers, recreating removed ones, and undoing pauses and
 * packet loss. Resolves once all agents see each other. Rejects with `OperationError`, also if
 * there is packet loss and this process is not root on the Docker host.
 */
export async function clusterHeal(
  docker: Engine,
  name: string,
  options: UpOptions = {},
): Promise<Cluster> {
  await repairNodes(docker, name, options);
  const cluster = await requireContainers(docker, name);
  const nodes = await expectedNodes(docker, cluster, options.signal);
  return clusterUp(docker, name, nodes, cluster.settings, options);
}

/** Repairs the existing nodes without waiting for their agents. Rejects with `OperationError`. */
export async function repairNodes(
  docker: Engine,
  name: string,
  options: StartOptions = {},
): Promise<void> {
  const cluster = await requireContainers(docker, name);
  try {
    await restorePackets(docker, cluster);
  } finally {
    // Any user of the engine can undo the other faults.
    await startNodes(docker, cluster.nodes, options);
  }
}
