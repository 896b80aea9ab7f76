import type { Endpoint } from '../wire/endpoint.js';
import type { GossipMessage, PushPullState, UserMessage } from '../wire/messages.js';
import type { Broadcast } from './broadcast-queue.js';
import type { Member } from './member.js';
import type { MemberList } from './member-list.js';
import type { Tagged } from './tagged.js';
import type { SwimTimer } from './timer.js';

/** Identifies the stream of a push/pull. The shell assigns it. */
export type ExchangeId = number;

/**
 * Identifies a pending operation of the Serf layer, which assigns it. It is echoed in
 * `broadcastFinished` and `pingResult`.
 */
export type Token = number;

/**
 * Everything that can happen to the membership layer. Feed each input with the monotonic time at
 * which it happened.
 */
export type SwimInput = Tagged<{
  /**
   * Registers this node as alive and starts the loops. Must be the first input, and only fed once.
   */
  start: object;
  /** A message of the membership layer, and its sender. */
  message: {
    message: Exclude<GossipMessage, UserMessage>;
    from: Endpoint;
    via: 'packet' | 'stream';
  };
  /** A timer from a `schedule` output is due. */
  timer: { timer: SwimTimer };
  /**
   * A probe packet could not be sent because of an error on the remote side (protocol/membership
   * §11.3).
   */
  sendFailed: { sequence: number };
  /** The result of a `streamProbe`. If none arrives by the deadline, the probe counts as failed. */
  streamProbeResult: { sequence: number; contact: boolean };
  /** An outbound push/pull stream has connected and needs this node's state. */
  pushPullReady: { exchange: ExchangeId; join: boolean };
  /** The response on an outbound push/pull stream. */
  pushPullAnswer: {
    exchange: ExchangeId;
    join: boolean;
    state: PushPullState;
    /**
     * Passed on to the Serf layer. Set for a join without replay, so that older events aren't
     * delivered (protocol/serf §16.2).
     */
    ignoreOld?: boolean;
  };
  /**
   * A push/pull request on an inbound stream. The response is sent before the request is merged.
   */
  pushPullRequest: { exchange: ExchangeId; state: PushPullState; from: Endpoint };
  /** This node's metadata changed and must be announced. */
  updateMeta: { token: Token; timeoutMs: number };
  /** This node has another address. The members in `tell` are told directly. */
  move: { address: Uint8Array; tell: readonly Member[] };
  /** This node is leaving, which must be announced. */
  leave: { token: Token; timeoutMs: number };
  /**
   * Pings a node once (protocol/membership §11.6). With `stream`, it falls back to TCP if no ack
   * arrives in time.
   */
  ping: { token: Token; node: string; to: Endpoint; stream?: boolean; withoutGossip?: boolean };
  /** Pings a member once, directly and through other members at the same time. */
  pingWithHelpers: { token: Token; node: string; timeoutMs: number };
  /** Declares a member dead without a suspicion, and tells the others immediately. */
  declareCrashed: { node: string; incarnation: number };
  /** Tells a node that it was declared dead, so that it can refute that. */
  tellDead: { to: Endpoint; node: string; incarnation: number };
  /** Sends a Serf message to a node, best effort and without piggybacked gossip. */
  sendUser: { to: Endpoint; node: string; body: Uint8Array };
  /**
   * Sends new messages to several members: `alive` messages from `freshAlive`, and Serf messages.
   */
  spread: { to: readonly Member[]; alive: readonly Broadcast[]; bodies: readonly Uint8Array[] };
  /** The keyring or the label changed the overhead of each packet. */
  packetOverhead: { bytes: number };
  /** See `adoptMembers` of the Serf layer. */
  adoptMembers: { list: MemberList };
}>;
