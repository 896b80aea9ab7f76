import type { Cluster, RequestResponder } from '@tserf/core';

/**
 * The subset of `Cluster` that handlers use directly: member-to-member requests and key ownership.
 */
export interface Peers
  extends Pick<Cluster, 'request' | 'requestStream' | 'ownerOf' | 'ownersOf' | 'watchOwners'> {
  onRequest(name: string, responder: RequestResponder): unknown;
  offRequest(name: string): unknown;
}

/** Whether a node may own keys, which it doesn't while it is offline, joining, leaving or stopped. */
export function isCandidate(peers: Pick<Peers, 'ownersOf'>, node: string): boolean {
  return peers.ownersOf('').some(({ name }) => name === node);
}
