// See docs/internals/protocol/rollouts.md, "Overlapping versions".

import { z } from '@tserf/agent/plugin';
import { reasonSchema } from './limits.js';

const knownImpactSchema = z.discriminatedUnion('type', [
  /** The new version starts beside the old one, which costs no capacity. */
  z.object({ type: z.literal('overlap') }),
  /** The service is drained and restarted. There is an obstacle if it could otherwise overlap. */
  z.object({ type: z.literal('restart'), obstacle: reasonSchema.optional() }),
  /** A restart whose only cause is a silent or slow load balancer. That never justifies downtime. */
  z.object({ type: z.literal('slow-balancer'), obstacle: reasonSchema }),
  /** There is no drain, and only the resource's own commands decide whether visitors notice. */
  z.object({ type: z.literal('unknown') }),
]);

/** An impact that a newer version has added is read as a restart, which promises the least. */
export const impactSchema = knownImpactSchema.catch({ type: 'restart' });

/** What a node expects its next change to do to its service. */
export type Impact = Readonly<z.output<typeof impactSchema>>;

export function restarts(impact: Impact | undefined) {
  return impact?.type === 'restart' || impact?.type === 'slow-balancer';
}

export function obstacleOf(impact: Impact | undefined): string | undefined {
  return restarts(impact) ? impact.obstacle : undefined;
}
