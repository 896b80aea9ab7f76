/** The invariants that are checked after each step and at the end of a run. */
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
  /** A node has more pending timers than expected. */
  | 'timers-leak'
  /** A timer has an invalid time. */
  | 'bad-timer'
  | 'sent-to-itself'
  /** A node delivered a user event or a query twice. */
  | 'delivered-twice'
  /** The ack or response of a member was reported twice. */
  | 'answer-twice'
  /** A query never finished, finished twice, or produced a result after finishing. */
  | 'query-end'
  /** A watcher declared a member crashed that was running and reachable, or acted alone. */
  | 'false-verdict'
  /** The nodes keep producing inputs without time advancing (a livelock). */
  | 'time-stands-still'
  /** The nodes' views didn't converge within `settleMs`, or didn't stay converged. */
  | 'disagreement';

/** A violated invariant. */
export interface Violation {
  readonly rule: Rule;
  readonly atMs: number;
  /** The node that violated it, or `undefined` for a cluster-wide invariant. */
  readonly node: string | undefined;
  readonly detail: string;
}
