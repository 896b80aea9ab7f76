// Only root on the Docker host can see the rules that drop packets. So that every user of the engine
// knows of them, they are recorded in the labels of an empty volume.
import { randomUUID } from 'node:crypto';
import type { Engine } from '../engine/engine.js';
import { unlessNotFound } from '../engine/engine-error.js';
import { inParallel } from '../engine/in-parallel.js';
import { type Cluster, type ClusterNode, labels } from '../inventory/find.js';
import { sharedName } from '../inventory/settings.js';

/** Records that these nodes are about to get rules. Rejects with the engine's error. */
export async function recordLoss(
  docker: Engine,
  cluster: string,
  nodes: readonly ClusterNode[],
): Promise<void> {
  const starts = await inParallel(nodes, 4, (node) => startOf(docker, node));
  await docker.createVolume({
    Name: `${sharedName(cluster)}.packet-loss.${randomUUID().slice(0, 8)}`,
    Labels: { [labels.packetLoss]: cluster, [labels.lossyContainers]: starts.join(' ') },
  });
}

/** Returns the nodes that have rules, according to the records. Rejects with the engine's error. */
export async function lossyNodes(
  docker: Engine,
  { name, nodes }: Pick<Cluster, 'name' | 'nodes'>,
): Promise<readonly ClusterNode[]> {
  const records = await recordsOf(docker, name);
  if (records.length === 0) return [];
  const recorded = records.flatMap(({ Labels }) => Labels[labels.lossyContainers]?.split(' '));
  const live = nodes.filter(({ state }) => state === 'running' || state === 'paused');
  const starts = await inParallel(live, 4, (node) => startOf(docker, node));
  return live.filter((_, at) => recorded.includes(starts[at]));
}

/** Removes a cluster's records. Rejects with the engine's error. */
export async function forgetLoss(docker: Engine, cluster: string): Promise<void> {
  for (const { Name } of await recordsOf(docker, cluster))
    await unlessNotFound(docker.getVolume(Name).remove());
}

async function recordsOf(docker: Engine, cluster: string) {
  const filters = { label: [`${labels.packetLoss}=${cluster}`] };
  return (await docker.listVolumes({ filters })).Volumes;
}

/** Identifies a network namespace. A container gets a new one, without rules, at each start. */
async function startOf(docker: Engine, { containerId }: ClusterNode): Promise<string> {
  const { StartedAt } = (await docker.getContainer(containerId).inspect()).State;
  return `${containerId.slice(0, 12)}@${StartedAt}`;
}
