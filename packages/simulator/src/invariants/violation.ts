/** The rules for each step, and for the end. */
export type Rule =
  /** A node threw an error. */
  | 'threw'
  /** A node sent bytes that cannot be decoded. */
  | 'unreadable'
  /** The incarnation of a member decreased. */
  | 'incarnation-fell'
  /** A dead member, or one that left, became alive without a higher incarnation. */
  | 'resurrected'
  | 'queue-over-limit'
  | 'packet-over-budget'
  /** A node has more timers than it can explain. */
  | 'timers-leak'
  /** A timer has an invalid time. */
  | 'bad-timer'
  | 'sent-to-itself'
  /** A node delivered a user event or a query twice. */
  | 'delivered-twice'
  /** The ack or response of a member was reported twice. */
  | 'answer-twice'
  /** A query did not end, ended twice, or had a result after its end. */
  | 'query-end'
  /** Endless inputs at one time. */
  | 'time-stands-still'
  /** The views of the nodes did not agree within `settleMs`, or the agreement did not last. */
  | 'disagreement';

/** A broken rule. */
export interface Violation {
  readonly rule: Rule;
  readonly atMs: number;
  /** The node that broke it; absent for the cluster as a whole. */
  readonly node: string | undefined;
  readonly detail: string;
}
