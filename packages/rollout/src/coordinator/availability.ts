import type { ServiceAvailability, ServiceReport } from '@tserf/agent/experimental';
import type { RolloutHost } from '../host/host.js';
import { restartedOwner } from '../protocol/auxiliary.js';
import type { RolloutSpec } from '../protocol/spec.js';

/**
 * Reads a node's report for one rollout. The plan expects a node that is `behind` to serve after its
 * change. One that is behind on another resource won't, because it can't reconcile while it is leased.
 */
export function availabilityFor(
  { kind }: RolloutHost,
  spec: RolloutSpec,
  { availability, behindOn = [] }: ServiceReport,
): ServiceAvailability {
  if (availability !== 'behind') return availability;
  const repaired = [spec.resource, restartedOwner(kind, spec)];
  return behindOn.every((resource) => repaired.includes(resource)) ? 'behind' : 'drained';
}
