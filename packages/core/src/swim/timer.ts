import type { Tagged } from './tagged.js';

/**
 * Timers are plain data and are never canceled. Each identifies the operation that it belongs to,
 * and is ignored if that has finished. The shell just feeds it back when it is due.
 */
export type SwimTimer = Tagged<{
  probeTick: object;
  gossipTick: object;
  /** In this timer and the next, `dueMs` distinguishes the current timer from superseded ones. */
  pushPullTick: { dueMs: number };
  suspicion: { node: string; dueMs: number };
  /** Continues the incremental merge of a large remote state. */
  merge: object;
  probeTimeout: { sequence: number };
  probeDeadline: { sequence: number };
  relayNack: { sequence: number };
  relayDeadline: { sequence: number };
  pingTimeout: { sequence: number };
  broadcastWait: { token: number };
}>;
