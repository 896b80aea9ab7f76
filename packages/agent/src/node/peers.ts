import type { Cluster, RequestResponder } from '@tserf/core';

/** The part of `Cluster` that handlers use as it is: requests between members, and the owners of keys. */
export interface Peers extends Pick<Cluster, 'request' | 'ownerOf' | 'ownersOf' | 'watchOwners'> {
  onRequest(name: string, responder: RequestResponder): unknown;
  offRequest(name: string): unknown;
}
