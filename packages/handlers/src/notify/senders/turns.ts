import { byCodePoint } from '@tserf/agent/experimental';

/**
 * A node's fitness to send, best first. `failing` means that its last delivery failed or that it is
 * stopping.
 */
export const fitnesses = ['ready', 'starting', 'maintenance', 'failing'] as const;

/**
 * How long a sender counts as `starting`. It does not know how long a problem has lasted, so it
 * would wait out the grace period again while the others wait for it.
 */
export const startingMs = 60_000;

/** A node that can send to a channel. */
export interface Candidate {
  readonly name: string;
  readonly fitness: (typeof fitnesses)[number];
}

/** Another node with the same channel, as of the last contact. */
export interface Peer extends Candidate {
  readonly isSending: boolean;
  /** Whether the channel has asked it to wait, which usually applies to all senders. */
  readonly isPaused: boolean;
  /** Whether it failed to respond to the last request, even though it is listed as alive. */
  readonly isSilent: boolean;
}

/** How long a node waits for each node ahead of it. Longer than the delivery timeout. */
export const takeoverMs = 30_000;

/** An isolated node takes about this long to see all the others fail. */
const cutOffMs = 60_000;

/** The order in which nodes take turns. */
export function byTurn(one: Candidate, other: Candidate): number {
  const difference = fitnesses.indexOf(one.fitness) - fitnesses.indexOf(other.fitness);
  return difference || byCodePoint(one.name, other.name);
}

/**
 * Returns how long a message must have been due before this node sends it. The wait is always
 * finite, so a peer that hangs, lies or has a different view of the cluster can delay a message but
 * never block it.
 */
export function waitMsOf(self: Candidate, peers: readonly Peer[]): number {
  const ahead = peers.filter((peer) => peer.isSending || byTurn(peer, self) < 0);
  const mayBeCutOff = peers.length > 0 && peers.every(({ isSilent }) => isSilent);
  return Math.max(ahead.length * takeoverMs, mayBeCutOff ? cutOffMs : 0);
}
