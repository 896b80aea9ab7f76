import type { Endpoint } from '../wire/endpoint.js';
import type { OwnPushPullState, Ping, PushPullNode } from '../wire/messages.js';
import type { ExchangeId, Token } from './input.js';
import type { Member } from './member.js';
import type { Tagged } from './tagged.js';
import type { SwimTimer } from './timer.js';

/** Side effects that the shell must perform for the membership layer. */
export type SwimEffect = Tagged<{
  /**
   * Send a datagram. Multiple parts form a compound message. `checksum` is true if the receiver
   * understands the CRC wrapper. The shell applies compression, checksum, encryption and label.
   */
  packet: {
    to: Endpoint;
    parts: readonly Uint8Array[];
    checksum: boolean;
    /**
     * The sequence number, if this packet is a probe. If sending fails because of the remote side,
     * the shell feeds `sendFailed` with it.
     */
    probe: number | undefined;
  };
  schedule: { timer: SwimTimer; atMs: number };
  /** Send this ping over a stream and feed the result before the deadline (protocol/wire §10.3). */
  streamProbe: { to: Endpoint; ping: Ping; deadlineMs: number };
  /**
   * Dial `to` for a push/pull, then feed `pushPullReady`. `isSuspect` means that a failure is
   * expected.
   */
  pushPull: { to: Endpoint; node: string; join: boolean; isSuspect?: boolean };
  /**
   * Send this node's state, as the request on an outbound stream or the response on an inbound one.
   */
  pushPullSend: { exchange: ExchangeId; state: OwnPushPullState };
  /** A push/pull was merged, or refused for the given reason. */
  pushPullMerged: { exchange: ExchangeId; refusal: string | undefined };
}>;

/** Notifications for the Serf layer, which handles them in order before the next input. */
export type SwimNotice = Tagged<{
  joined: { member: Member };
  /** `member.state` indicates whether the member died or left. */
  departed: { member: Member };
  updated: { member: Member };
  /** Two nodes claim one name. */
  conflict: { existing: Member; other: Conflicting };
  /** The last part of a push/pull. The Serf layer merges it, and then emits `pushPullMerged`. */
  userState: {
    exchange: ExchangeId;
    state: Uint8Array;
    /** Whether this is the response to a push/pull that this node initiated. */
    isAnswer: boolean;
    isJoin: boolean;
    ignoreOld: boolean;
  };
  /** This node was declared dead while its own probes went unanswered. */
  outageReported: object;
  /** A direct ack arrived in time. */
  pingComplete: { member: Member; rttMs: number; payload: Uint8Array | undefined };
  /**
   * The broadcast for an `updateMeta` or `leave` has finished. `alone` means that there was no
   * other member to inform.
   */
  broadcastFinished: {
    token: Token;
    outcome: 'sent' | 'replaced' | 'pruned' | 'timeout' | 'alone';
  };
  /** `rttMs` is absent if the node did not answer. */
  pingResult: { token: Token; rttMs: number | undefined };
}>;

/** The other node in a name conflict, as its message describes it. */
export type Conflicting = Pick<PushPullNode, 'name' | 'address' | 'port' | 'meta'>;

/** Something to log, as a code and its values. The shell writes the text. */
export type Report<Table> = { readonly type: 'report' } & Tagged<Table, 'code'>;

export type SwimReport = Report<{
  suspecting: { node: string; reason: string };
  markedDead: { node: string; confirmations: number };
  refuting: { accusation: 'suspect' | 'dead' | 'alive'; from: string };
  /** Another member has declared this node dead. */
  declaredDead: object;
  conflict: { node: string; existing: string; other: string; state: string };
  streamProbeOnly: { node: string };
  wrongPing: { wanted: string; from: string };
  /** A message was refused. `reason` is also the name of a counter. */
  refused: { reason: string; detail: string };
  mergeRefused: { reason: string };
  publicWithoutEncryption: object;
  /** Timers fired `lateMs` late because the event loop was blocked. */
  stalled: { lateMs: number };
  /** Two members advertise one address. */
  sharedAddress: { first: string; second: string; address: string };
}>;

export type SwimOutput = SwimEffect | SwimNotice | SwimReport;
