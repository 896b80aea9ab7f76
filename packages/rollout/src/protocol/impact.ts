// See docs/internals/protocol/rollouts.md, "Overlapping versions".

import { z } from '@tserf/agent/plugin';
import { reasonSchema } from './limits.js';

const knownImpactSchema = z.discriminatedUnion('type', [
  /** The new version starts beside the old one, which costs no capacity. */
  z.object({ type: z.literal('overlap') }),
  /** The service is drained and restarted. There is an obstacle if it could otherwise overlap. */
  z.object({
    type: z.literal('restart'),
    obstacle: reasonSchema.optional(),
    /** Whether the obstacle is a load balancer that the node has yet to wait for. */
    isTentative: z.boolean().optional(),
  }),
  /** There is no drain, and only the resource's own commands decide whether visitors notice. */
  z.object({ type: z.literal('unknown') }),
]);

/** An impact that a newer version has added is read as a restart, which promises the least. */
export const impactSchema = knownImpactSchema.catch({ type: 'restart' });

/** What a node expects its next change to do to its service. */
export type Impact = Readonly<z.output<typeof impactSchema>>;

export function isTentative(impact: Impact | undefined): boolean {
  return impact?.type === 'restart' && impact.isTentative === true;
}

export function obstacleOf(impact: Impact | undefined): string | undefined {
  return impact?.type === 'restart' ? impact.obstacle : undefined;
}
