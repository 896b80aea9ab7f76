// How the nodes stand with a resource. `deploy status` and the dashboard both take their headline from here.

import { serviceStopSchema } from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';
import { type ResourceState, rolloutRefSchema } from './status.js';

/** The schema of {@link Sync}. */
export const syncSchema = z.object({
  total: z.int().describe('The nodes that have the resource or should have it, also absent ones.'),
  inSync: z.int().describe('Those that have reached the desired state, and report no problem.'),
  leasedTo: rolloutRefSchema
    .optional()
    .describe('A rollout that holds a node, even if its coordinator has failed.'),
  stop: serviceStopSchema.optional().describe('Set if the resource should be stopped on any node.'),
});

/** A summary of a resource's state on all nodes. */
export type Sync = z.output<typeof syncSchema>;

type NodeSync = Pick<ResourceState, 'isCurrent' | 'problem' | 'leasedTo' | 'stop'>;

/** Summarizes the states of the nodes that have a resource or should have it. */
export function syncOf(nodes: readonly NodeSync[]): Sync {
  return {
    total: nodes.length,
    inSync: nodes.filter(isInSync).length,
    leasedTo: nodes.find(({ leasedTo }) => leasedTo)?.leasedTo,
    stop: nodes.find(({ stop }) => stop)?.stop,
  };
}

export function isInSync({ isCurrent, problem }: NodeSync): boolean {
  return isCurrent && problem === undefined;
}
