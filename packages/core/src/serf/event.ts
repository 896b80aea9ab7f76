import type { MemberEvent } from './member.js';

/** A user event sent by a member. Each recipient receives it once (protocol/serf §13). */
export interface IncomingEvent {
  readonly type: 'user';
  readonly ltime: number;
  readonly name: string;
  /** As in Serf, `undefined` is distinct from an empty payload. */
  readonly payload: Uint8Array | undefined;
  /**
   * Whether the latest event of this name supersedes earlier ones. Always false for events received
   * through push/pull.
   */
  readonly coalesce: boolean;
  /** Whether it may have been sent before this node met the cluster. */
  readonly isReplayed?: boolean;
  /**
   * The sender and its ID for the event. Only set on targeted events, whose `ltime` comes from the
   * query clock.
   */
  readonly from?: string | undefined;
  readonly id?: number | undefined;
}

/** Identifies a received query on this node; never reused. */
export type QueryHandle = number;

/** A query that this node received and may respond to (protocol/serf §14). */
export interface IncomingQuery {
  readonly type: 'query';
  readonly query: QueryHandle;
  readonly ltime: number;
  readonly id: number;
  readonly name: string;
  /** As in Serf, `undefined` is distinct from an empty payload. */
  readonly payload: Uint8Array | undefined;
  /** The sender's name. Empty if the sender runs a Serf version older than 0.9.0. */
  readonly from: string;
  /** The deadline for responses, in monotonic milliseconds. */
  readonly deadlineMs: number;
}

export type SerfEvent = MemberEvent | IncomingEvent | IncomingQuery;
