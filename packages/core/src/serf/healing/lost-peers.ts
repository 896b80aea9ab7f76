import { choose, type Random } from '../../swim/random.js';
import type { KnownPeer } from '../snapshot/restored-state.js';

/** Maximum number of pings that one node sends per round. */
const pingsPerRound = 3;

/**
 * Former members that this node still tries to reach: failed members that were reaped, and members
 * from before a restart that haven't come back. They let the two sides of a partition reconnect
 * even after Serf would have forgotten the failed members.
 */
export class LostPeers {
  readonly #limit: number;
  readonly #peers = new Map<string, KnownPeer>();

  /** Keeps at most `limit` peers, evicting the oldest first. */
  constructor(limit: number) {
    this.#limit = limit;
  }

  get size(): number {
    return this.#peers.size;
  }

  has(name: string): boolean {
    return this.#peers.has(name);
  }

  add(peer: KnownPeer): void {
    this.#peers.delete(peer.name);
    this.#peers.set(peer.name, peer);
    if (this.#peers.size <= this.#limit) return;
    const [first] = this.#peers.keys();
    if (first !== undefined) this.#peers.delete(first);
  }

  /** Returns whether the peer was known. */
  forget(name: string): boolean {
    return this.#peers.delete(name);
  }

  /**
   * Chooses the peers to ping in this round. As with reconnects to failed members, the probability
   * is the ratio of lost peers to live members, so that the cluster as a whole pings each peer
   * about once per round. A node that has lost most of its cluster pings several peers.
   */
  choose(presentMembers: number, random: Random): KnownPeer[] {
    if (this.#peers.size === 0) return [];
    const share = this.#peers.size / Math.max(1, presentMembers);
    if (random() > share) return [];
    const count = Math.min(Math.max(1, Math.floor(share)), pingsPerRound);
    return choose(count, [...this.#peers.values()], () => true, random);
  }
}
