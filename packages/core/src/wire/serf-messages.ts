import { DecodeError } from './decode-error.js';
import {
  bool,
  bytes,
  type Codec,
  int,
  listOf,
  lossyText,
  messageStruct,
  optional,
  plainBytes,
  struct,
  text,
  u8,
  u16,
  u32,
  uint,
  type ValueOf,
} from './struct-codec.js';
import { tagMap } from './tags.js';

/** The first byte of a Serf message (protocol/serf §4). */
export const serfMessageType = {
  leave: 0,
  join: 1,
  state: 2,
  userEvent: 3,
  query: 4,
  queryResponse: 5,
  conflictResponse: 6,
  keyRequest: 7,
  keyResponse: 8,
  relay: 9,
  /** Only sent to tserf members (protocol/serf §26.2). */
  crashReport: 64,
} as const;

/**
 * Lamport times are 64-bit on the wire, but only an attack produces values above this
 * (protocol/serf §24, 1).
 */
const maxLamportTime = Number.MAX_SAFE_INTEGER;

/*
 * The Serf layer's messages (protocol/serf §4). Each table maps a field to its wire name and codec.
 */

const lamportTime = uint(maxLamportTime);

export const joinIntent = messageStruct('join', {
  ltime: ['LTime', lamportTime],
  node: ['Node', text],
});

/** The watcher `from` has found that this incarnation of `node` seems to have crashed. */
export const crashReport = messageStruct('crashReport', {
  node: ['Node', text],
  incarnation: ['Incarnation', u32],
  from: ['From', text],
});

/** Announces that `node` is leaving. Any member can send this on behalf of any other. */
export const leaveIntent = messageStruct('leave', {
  ltime: ['LTime', lamportTime],
  node: ['Node', text],
  /** Whether to remove the member instead of listing it as left. */
  prune: ['Prune', bool],
});

/**
 * The name comes from an application, so invalid UTF-8 in it is replaced with U+FFFD rather than
 * rejected.
 */
export const userEvent = messageStruct('userEvent', {
  ltime: ['LTime', lamportTime],
  name: ['Name', lossyText],
  payload: ['Payload', bytes],
  coalesce: ['CC', bool],
});

/**
 * An empty filter crashes Go agents, so a query that contains one must not be rebroadcast
 * (protocol/serf §24, 6).
 */
const filter: Codec<Uint8Array> = {
  ...plainBytes,
  read(reader) {
    const value = plainBytes.read(reader);
    if (value.length === 0) throw new DecodeError('BAD_FILTER', 'empty query filter');
    return value;
  },
};

/**
 * A signed duration in nanoseconds. Values of 2^53 (104 days) and above effectively mean "forever".
 */
const nanoseconds: Codec<number> = {
  ...int,
  read(reader) {
    const value = reader.integer();
    return Math.max(-maxLamportTime, Math.min(maxLamportTime, value));
  },
};

/**
 * The reply address isn't validated here, because a query is rebroadcast even if it can't be
 * answered.
 */
export const query = messageStruct('query', {
  ltime: ['LTime', lamportTime],
  id: ['ID', u32],
  address: ['Addr', plainBytes],
  port: ['Port', u16],
  sourceNode: ['SourceNode', lossyText],
  /** Encoded filters, one byte string each. */
  filters: ['Filters', optional(listOf(filter))],
  /** Bit 0 requests an ack. Bit 1 disables rebroadcasting. */
  flags: ['Flags', u32],
  relayFactor: ['RelayFactor', u8],
  timeout: ['Timeout', nanoseconds],
  name: ['Name', lossyText],
  payload: ['Payload', bytes],
});

export const queryResponse = messageStruct('queryResponse', {
  ltime: ['LTime', lamportTime],
  id: ['ID', u32],
  from: ['From', lossyText],
  /** Bit 0: this is an ack without a payload. */
  flags: ['Flags', u32],
  payload: ['Payload', bytes],
});

const conflictMember = struct({
  name: ['Name', text],
  address: ['Addr', plainBytes],
  port: ['Port', u16],
  tags: ['Tags', tagMap],
  /** 0 none, 1 alive, 2 leaving, 3 left, 4 failed. */
  status: ['Status', int],
  protocolMin: ['ProtocolMin', u8],
  protocolMax: ['ProtocolMax', u8],
  protocolCurrent: ['ProtocolCur', u8],
  delegateMin: ['DelegateMin', u8],
  delegateMax: ['DelegateMax', u8],
  delegateCurrent: ['DelegateCur', u8],
});

/**
 * A member's record for a name that two nodes claim. Absent if the member does not know the name.
 */
export const conflictResponse = optional(conflictMember);

/** Carries the raw key, which is empty when listing keys. */
export const keyRequest = messageStruct('keyRequest', { key: ['Key', plainBytes] });

export const keyResponse = messageStruct('keyResponse', {
  result: ['Result', bool],
  message: ['Message', lossyText],
  /** Base64-encoded, primary first. */
  keys: ['Keys', optional(listOf(lossyText))],
  primaryKey: ['PrimaryKey', lossyText],
});

export type JoinIntent = ValueOf<typeof joinIntent>;
export type LeaveIntent = ValueOf<typeof leaveIntent>;
export type UserEventMessage = ValueOf<typeof userEvent>;
export type QueryMessage = ValueOf<typeof query>;
export type QueryResponse = ValueOf<typeof queryResponse>;
export type ConflictMember = ValueOf<typeof conflictMember>;
export type CrashReport = ValueOf<typeof crashReport>;
export type KeyResponse = ValueOf<typeof keyResponse>;

export interface EventGroup {
  readonly ltime: number;
  readonly events: readonly { readonly name: string; readonly payload: Uint8Array | undefined }[];
}

/**
 * The Serf layer's part of a push/pull. A Lamport time of 2^53 or more is decoded as Infinity,
 * which no clock accepts.
 */
export interface SerfState {
  readonly type: 'state';
  readonly ltime: number;
  /** The names of all known members, with the Lamport times of their latest accepted intents. */
  readonly statusLTimes: ReadonlyMap<string, number>;
  readonly leftMembers: readonly string[];
  readonly eventLTime: number;
  /** The latest user events; `undefined` for empty slots. */
  readonly events: readonly (EventGroup | undefined)[];
  /** Earlier events of the last minute. Only tserf reads them (protocol/serf §13.4). */
  readonly recentEvents?: readonly RecentGroup[];
  readonly queryLTime: number;
}

export interface RecentGroup extends EventGroup {
  /** How long ago the events were first received. */
  readonly ageMs: number;
}

/** A message that the receiver must forward to `node` unchanged. `inner` includes its type byte. */
export interface Relay {
  readonly type: 'relay';
  readonly address: Uint8Array;
  readonly port: number;
  readonly zone: string;
  readonly node: string;
  readonly inner: Uint8Array;
}

export type SerfMessage =
  | LeaveIntent
  | JoinIntent
  | SerfState
  | UserEventMessage
  | QueryMessage
  | QueryResponse
  | { readonly type: 'conflictResponse'; readonly member: ConflictMember | undefined }
  | ValueOf<typeof keyRequest>
  | KeyResponse
  | Relay
  | CrashReport;
