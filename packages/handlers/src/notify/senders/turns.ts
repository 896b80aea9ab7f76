import { byCodePoint } from '@tserf/agent/plugin';

/** How fit a node is to send, best first. `failing`: its last delivery has failed, or it is stopping. */
export const fitnesses = ['ready', 'maintenance', 'failing'] as const;

/** A node that can send to a channel. */
export interface Candidate {
  readonly name: string;
  readonly fitness: (typeof fitnesses)[number];
}

/** Another node with the same channel, as it was at the last contact. */
export interface Peer extends Candidate {
  readonly isSending: boolean;
  /** Whether it failed to respond the last time, although it counts as alive. */
  readonly isSilent: boolean;
}

/** How long a node waits for each node ahead of it. It exceeds the time limit of a delivery. */
export const takeoverMs = 30_000;

/** A node that is cut off needs about this long to see all others fail. */
const cutOffMs = 60_000;

/** The order in which nodes take turns. */
export function byTurn(one: Candidate, other: Candidate): number {
  const difference = fitnesses.indexOf(one.fitness) - fitnesses.indexOf(other.fitness);
  return difference || byCodePoint(one.name, other.name);
}

/**
 * How long a message must have been due before this node sends it. The wait is always finite, so a peer that hangs, lies or sees the
 * cluster differently can delay a message, but not prevent it.
 */
export function waitMsOf(self: Candidate, peers: readonly Peer[]): number {
  const ahead = peers.filter((peer) => peer.isSending || byTurn(peer, self) < 0);
  const mayBeCutOff = peers.length > 0 && peers.every(({ isSilent }) => isSilent);
  return Math.max(ahead.length * takeoverMs, mayBeCutOff ? cutOffMs : 0);
}
