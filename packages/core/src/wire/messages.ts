import type { Steps } from './steps.js';
import type { NodeVersions } from './versions.js';

/** The first byte of a message (protocol/wire §1). */
export const messageType = {
  ping: 0,
  indirectPing: 1,
  ack: 2,
  suspect: 3,
  alive: 4,
  dead: 5,
  pushPull: 6,
  compound: 7,
  user: 8,
  compressed: 9,
  encrypted: 10,
  nack: 11,
  checksum: 12,
  error: 13,
  label: 244,
} as const;

/** The message bodies of memberlist's gossip protocol (protocol/wire §3). */

/**
 * A direct probe. `node` is the expected name of the receiver; an empty name matches every node.
 */
export interface Ping {
  readonly type: 'ping';
  readonly sequence: number;
  readonly node: string;
  /**
   * Where to send the ack: 4 or 16 bytes. If it is absent (with port 0), the ack goes to the source
   * of the packet.
   */
  readonly sourceAddress: Uint8Array | undefined;
  readonly sourcePort: number;
  readonly sourceNode: string;
}

/** Asks a member to ping `node`. */
export interface IndirectPing {
  readonly type: 'indirectPing';
  readonly sequence: number;
  readonly target: Uint8Array;
  readonly port: number;
  readonly node: string;
  /** Whether the requester wants a nack if the target doesn't respond. */
  readonly nack: boolean;
  readonly sourceAddress: Uint8Array | undefined;
  readonly sourcePort: number;
  readonly sourceNode: string;
}

export interface Ack {
  readonly type: 'ack';
  readonly sequence: number;
  /** Serf's network coordinate, or `undefined`. */
  readonly payload: Uint8Array | undefined;
}

interface Nack {
  readonly type: 'nack';
  readonly sequence: number;
}

/** `from` suspects `node`. */
export interface Suspect {
  readonly type: 'suspect';
  readonly incarnation: number;
  readonly node: string;
  readonly from: string;
}

/** Declares `node` dead. If `node` equals `from`, it has left. */
export interface Dead {
  readonly type: 'dead';
  readonly incarnation: number;
  readonly node: string;
  readonly from: string;
}

export interface Alive {
  readonly type: 'alive';
  readonly incarnation: number;
  readonly node: string;
  /**
   * 4 bytes, or 16 for IPv6 and IPv4-mapped addresses. Kept as received, because members compare
   * the bytes.
   */
  readonly address: Uint8Array;
  readonly port: number;
  readonly meta: Uint8Array;
  readonly versions: NodeVersions;
}

/** A Serf message. `body` excludes memberlist's type byte (8). */
export interface UserMessage {
  readonly type: 'user';
  readonly body: Uint8Array;
}

/** A message in a packet. */
export type GossipMessage = Ping | IndirectPing | Ack | Nack | Suspect | Dead | Alive | UserMessage;

/**
 * A member in a push/pull. An invalid `state` is decoded as `unknown`, and the merge ignores the
 * member.
 */
export interface PushPullNode {
  readonly name: string;
  readonly address: Uint8Array;
  readonly port: number;
  readonly meta: Uint8Array;
  readonly incarnation: number;
  readonly state: 'alive' | 'suspect' | 'dead' | 'left' | 'unknown';
  readonly versions: NodeVersions;
}

/** The full state of one side of a push/pull (protocol/wire §10.4). */
export interface PushPullState {
  readonly join: boolean;
  readonly nodes: readonly PushPullNode[];
  /** The Serf layer's encoded state, which may be empty. */
  readonly userState: Uint8Array;
}

/** This node's state before it is encoded. */
export interface OwnPushPullState extends Omit<PushPullState, 'userState'> {
  readonly userState: Steps<Uint8Array>;
}
