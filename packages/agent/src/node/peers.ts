import type { Cluster, RequestResponder } from '@tserf/core';

/**
 * The subset of `Cluster` that handlers use directly: member-to-member requests and key ownership.
 */
export interface Peers extends Pick<Cluster, 'request' | 'ownerOf' | 'ownersOf' | 'watchOwners'> {
  onRequest(name: string, responder: RequestResponder): unknown;
  offRequest(name: string): unknown;
}
