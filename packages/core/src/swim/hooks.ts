import type { PushPullNode } from '../wire/messages.js';
import type { Steps } from '../wire/steps.js';
import type { Conflicting } from './output.js';

/**
 * Synchronous callbacks into the Serf layer, invoked while an input is being handled
 * (protocol/membership §22). Hooks must not feed inputs.
 */
export interface SwimHooks {
  /** This node's metadata, at most 512 bytes. Called on startup and for every `updateMeta`. */
  nodeMeta(): Uint8Array;
  /**
   * Returns messages to piggyback on a packet, without memberlist's type byte. Their total length,
   * plus `overheadBytes` each, must not exceed `limitBytes`. `isProbe` is true if the packet is a
   * probe or an ack rather than gossip.
   */
  broadcasts(overheadBytes: number, limitBytes: number, isProbe: boolean): Uint8Array[];
  /** Returns a few messages that are too large to share a packet, for one receiver of gossip. */
  oversizedBroadcasts(): Uint8Array[];
  /** Captures the Serf layer's part of a push/pull. It is encoded later, incrementally. */
  localState(join: boolean): Steps<Uint8Array>;
  /** The payload for an ack, if any. */
  ackPayload(): Uint8Array | undefined;
  /** Returns a reason to reject a joining node's entire state, or `undefined` to accept it. */
  mergeVerdict?(nodes: readonly PushPullNode[]): string | undefined;
  /** Returns a reason to reject an alive message, or `undefined` to accept it. */
  aliveVerdict?(node: Conflicting): string | undefined;
}
