import { doStep, numberSteps, OperationError, type OperationOptions } from '@tserf/core/internal';
import type { Engine } from '../engine/engine.js';
import { statusOf, toOperationError } from '../engine/engine-error.js';
import { inParallel } from '../engine/in-parallel.js';
import { type ClusterNode, findCluster } from '../inventory/find.js';
import { forgetLoss } from '../network/loss-records.js';
import { type StopOptions, stopNodes } from './lifecycle.js';

interface Resource {
  readonly id: string;
  readonly name: string;
}

/** The Docker resources of a cluster. */
export interface Resources {
  readonly containers: Resource[];
  readonly networks: Resource[];
  readonly volumes: Resource[];
}

/**
 * Stops all agents gracefully and removes the containers, their volumes and the network. Returns
 * the number of containers removed, which is 0 if the cluster doesn't exist. Rejects with
 * `OperationError`.
 */
export async function clusterDown(
  docker: Engine,
  name: string,
  options: StopOptions = {},
): Promise<number> {
  const cluster = await findCluster(docker, name);
  if (cluster === undefined) return 0;
  const { nodes, network, volume } = cluster;
  const shared = {
    networks: network ? [network] : [],
    volumes: volume ? [{ id: volume, name: volume }] : [],
  };
  await removeNodes(docker, nodes, shared, options);
  await forgetLoss(docker, name);
  return cluster.nodes.length;
}

/**
 * Stops the agents gracefully, then removes their containers and the shared resources. Rejects with
 * `OperationError`.
 */
export async function removeNodes(
  docker: Engine,
  nodes: readonly Pick<ClusterNode, 'name' | 'containerId' | 'state'>[],
  shared: Omit<Resources, 'containers'>,
  options: StopOptions,
): Promise<void> {
  await stopNodes(docker, nodes, options);
  const containers = nodes.map((node) => ({ id: node.containerId, name: node.name }));
  const { left } = await remove(docker, { containers, ...shared }, options);
  if (left.length === 0) return;
  const text = left.map(({ name, reason }) => `${name} (${reason})`).join(', ');
  throw new OperationError('FAILED', `could not remove ${text}`, {
    left: left.map(({ name }) => name),
  });
}

interface Removal {
  /** Names of the removed resources. */
  readonly removed: readonly string[];
  /** The resources that couldn't be removed, and why. */
  readonly left: readonly { readonly name: string; readonly reason: string }[];
}

/**
 * Removes containers and their anonymous volumes, then networks and shared volumes. Continues after
 * a failure.
 */
export async function remove(
  docker: Engine,
  { containers, networks, volumes }: Resources,
  options: OperationOptions,
  step: 'remove' | 'undo' = 'remove',
): Promise<Removal> {
  const removed: string[] = [];
  const left: { name: string; reason: string }[] = [];
  const steps = numberSteps(options, containers.length + networks.length + volumes.length);
  const attempt = async ({ name }: Resource, task: () => Promise<unknown>) => {
    try {
      await doStep(steps, step, name, task);
      removed.push(name);
    } catch (error) {
      // 404 means that the resource has already been removed.
      if (statusOf(error) !== 404) left.push({ name, reason: toOperationError(error).message });
    }
  };
  await inParallel(containers, 8, (each) =>
    attempt(each, () => docker.getContainer(each.id).remove({ force: true, v: true })),
  );
  for (const each of networks) await attempt(each, () => docker.getNetwork(each.id).remove());
  for (const each of volumes) await attempt(each, () => docker.getVolume(each.id).remove());
  return { removed, left };
}
