// Decides which of an app's nodes runs a job.

import { Owners } from '@tserf/agent/experimental';
import type { ClusterStatus, InventoryNode } from '@tserf/agent/plugin';
import { isServiceOf } from '../app/processes.js';

/** A node that has a release of the app. */
export interface JobNode {
  readonly name: string;
  readonly isInMaintenance: boolean;
  /** Whether it lacks the app's desired release or secrets. */
  readonly isBehind: boolean;
}

/**
 * A node keeps its jobs for this long after it has gone. Its agent may only be restarting, in which
 * case a job that it has started is still running.
 */
const restartGraceMs = 30_000;

/** Returns the nodes that have a release of an app, including those that run only its workers. */
export function jobNodes(
  app: string,
  inventory: readonly InventoryNode[],
  { nodes, atMs }: Pick<ClusterStatus, 'nodes' | 'atMs'>,
): JobNode[] {
  const summaries = new Map(nodes.map((node) => [node.name, node]));
  return inventory.flatMap(({ name, isAlive, services }) => {
    const { maintenance, sinceMs = 0 } = summaries.get(name) ?? {};
    const own = services.filter((each) => each.condition !== 'empty' && isServiceOf(app, each));
    if (own.length === 0 || (!isAlive && atMs - sinceMs > restartGraceMs)) return [];
    const isBehind = own.some((each) => each.isBehind);
    return { name, isInMaintenance: maintenance !== undefined, isBehind };
  });
}

/**
 * Returns the names of the nodes in the order in which they take a job. Unsuitable nodes stay in the
 * list, so that the others wait for a run that is still in progress there.
 */
export function failoverOrder(job: string, nodes: readonly JobNode[]): string[] {
  return new Owners(nodes)
    .ownersOf(job)
    .sort((one, other) => handicapOf(one) - handicapOf(other))
    .map(({ name }) => name);
}

/** A node that is behind must not step in for a job that the desired release has dropped. */
export function mayRunJobs(node: JobNode, nodes: readonly JobNode[]): boolean {
  return !node.isBehind || nodes.every((other) => handicapOf(other) >= handicapOf(node));
}

function handicapOf({ isInMaintenance, isBehind }: JobNode): number {
  return (isInMaintenance ? 2 : 0) + (isBehind ? 1 : 0);
}
