/**
 * How far a node has come with finding its cluster (protocol/serf §26.6).
 *
 * - `joining`: its first attempt has not ended.
 * - `refused`: it has met nobody, and every seed that answers has another key or label.
 * - `refusedForLong`: the same, for so long that the seeds may be the ones that are wrong.
 * - `settled`: it has met a member, or nobody answers.
 */
export type JoinState = 'joining' | 'refused' | 'refusedForLong' | 'settled';

/** How an address responded to a join. One that `refused` has another key or label. */
export type JoinOutcome = 'reached' | 'refused' | 'failed';

/** Whether a node in this state may own keys. */
export function mayOwn(state: JoinState): boolean {
  return state === 'settled' || state === 'refusedForLong';
}
