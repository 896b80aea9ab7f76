import type { CallLane } from '../protocol.js';

/**
 * Each lane has its own pipeline to a member, so that neither a file transfer nor a backlog of calls
 * delays a small reply or the renewal of a lease. Calls of all sizes share one, because they must
 * stay in order.
 */
export type Lane = CallLane | 'queries';

/** The upper ends of the size classes, apart from the last. */
export const sizeLimits = { smallBytes: 16 * 1_024, mediumBytes: 128 * 1_024 };

export function laneFor<Small extends Lane>(bytes: number, small: Small) {
  if (bytes > sizeLimits.mediumBytes) return 'large';
  return bytes > sizeLimits.smallBytes ? 'medium' : small;
}
