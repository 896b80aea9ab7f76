import type { Tagged } from '../swim/tagged.js';
import type { SwimTimer } from '../swim/timer.js';

/**
 * Like a `SwimTimer`, this is plain data. It is never canceled, and is ignored if it has become
 * stale.
 */
export type SerfTimer = Tagged<{
  swim: { timer: SwimTimer };
  reapTick: object;
  reconnectTick: object;
  healTick: object;
  /** The next round of pings to recently failed members. */
  failedPings: { dueMs: number };
  /** A seed may be due, or the state of the first join may have changed. */
  seedSearch: object;
  queueCheckTick: object;
  /** Continues the incremental merge of a large remote state. */
  merge: object;
  broadcastWait: { request: number };
  leavePropagated: object;
  burst: object;
  silence: object;
  /** A gap in the events may need a push/pull. */
  missedEvents: object;
  /** This node may have become fit again. */
  fitness: object;
  queryDeadline: { query: number };
  /** A delayed reply to a query is due. */
  reply: { reply: number };
  /** The next step in checking a member whose watch stream has ended. */
  crashCheck: { watch: number };
}>;
