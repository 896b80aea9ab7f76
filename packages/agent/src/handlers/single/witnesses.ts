// What events and schedules share when they run on one member: whom that member tells about its
// work, and how. See docs/internals/protocol/single.md.

import { ClusterError } from '@tserf/core';
import { reachesLeaving } from '@tserf/core/internal';
import type { Peers } from '../../node/peers.js';

/** The request with which the candidates for a handler tell each other what they have done. */
export const progressRequest = '_tserf_schedule';

/** Number of successors that the owner of a handler keeps up to date. */
export const witnessCount = 3;

/** Maximum number of unfit members that are witnesses as well. */
const unfitWitnessLimit = 16;

/** A member that is leaving may still be running an event. */
const exchangeOptions = { timeoutMs: 2_000, [reachesLeaving]: true };

/**
 * Returns the first `count` members, and the unfit ones. Those have moved to the end of the order,
 * and one of them may have been the owner until then.
 */
export function witnessesAmong(
  members: readonly string[],
  count: number,
  unfit: ReadonlySet<string>,
): string[] {
  const demoted = members.slice(count).filter((member) => unfit.has(member));
  return [...members.slice(0, count), ...demoted.slice(0, unfitWitnessLimit)];
}

export type WitnessReply =
  | { readonly type: 'answered'; readonly answer: unknown }
  /** An agent has responded without an answer. */
  | { readonly type: 'empty' }
  /** The member is no agent, but an application that embeds the library. */
  | { readonly type: 'absent' }
  | { readonly type: 'silent' };

/** Never rejects. */
export async function askWitness(
  peers: Pick<Peers, 'request'>,
  member: string,
  request: string,
  payload: object,
): Promise<WitnessReply> {
  try {
    const response = await peers.request(member, request, payload, exchangeOptions);
    if (response.payload === undefined) return { type: 'empty' };
    return { type: 'answered', answer: response.json() };
  } catch (error) {
    const isAbsent = error instanceof ClusterError && error.code === 'NO_RESPONDER';
    return { type: isAbsent ? 'absent' : 'silent' };
  }
}
