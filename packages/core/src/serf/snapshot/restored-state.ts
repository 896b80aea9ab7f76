import type { Coordinate } from '../../coordinates/coordinate.js';
import type { Endpoint } from '../../wire/endpoint.js';

/** The name of a node and its last address. */
export interface KnownPeer {
  readonly name: string;
  readonly endpoint: Endpoint;
}

/** The state from before a restart, as restored from a snapshot (protocol/serf §19.4). */
export interface RestoredState {
  /** The Lamport times of the latest intent, event and query; 0 means none. */
  readonly clock: number;
  readonly eventClock: number;
  readonly queryClock: number;
  /** The live members, plus failed members that hadn't come back yet. */
  readonly peers: readonly KnownPeer[];
  /** This node's last coordinate. */
  readonly coordinate: Coordinate | undefined;
}
