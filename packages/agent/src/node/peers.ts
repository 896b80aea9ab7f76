import type { Cluster } from '@tserf/core';
import type { NamedRequests } from '@tserf/core/internal';

/**
 * The subset of `Cluster` that handlers use directly: member-to-member requests and key ownership.
 */
export interface Peers
  extends NamedRequests,
    Pick<Cluster, 'ownerOf' | 'ownersOf' | 'watchOwners'> {}

/** Whether a node may own keys, which it doesn't while it is offline, joining, leaving or stopped. */
export function isCandidate(peers: Pick<Peers, 'ownersOf'>, node: string): boolean {
  return peers.ownersOf('').some(({ name }) => name === node);
}
