import type { Endpoint } from '../wire/endpoint.js';
import type { NodeVersions } from '../wire/versions.js';

export type MemberState = 'alive' | 'suspect' | 'dead' | 'left';

/**
 * A member as the membership layer sees it (protocol/membership §1). These objects are immutable.
 */
export interface Member {
  readonly name: string;
  /**
   * The address as received: 4 bytes, or 16 for IPv6 and IPv4-mapped addresses. It is forwarded
   * unchanged, but normalized for comparisons.
   */
  readonly address: Uint8Array;
  readonly port: number;
  /** `address` and `port` in the form that sockets need. */
  readonly endpoint: Endpoint;
  /** Metadata of the Serf layer, at most 512 bytes. */
  readonly meta: Uint8Array;
  /** The member's version number, which only the member itself increments. */
  readonly incarnation: number;
  readonly state: MemberState;
  /** When `state` last changed, in monotonic milliseconds; −Infinity for "long ago". */
  readonly stateChangeMs: number;
  readonly versions: NodeVersions;
}
