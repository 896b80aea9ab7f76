/**
 * The highest time to which a clock will jump by any amount. Above it, only short jumps are
 * accepted, because times must stay below 2^53 to be exact. If a forged message moves a cluster's
 * clocks to this limit, there is still room for real messages, and an attacker can't exhaust it
 * with more jumps (protocol/serf §24, 1).
 *
 * Jumps can't be limited in general. Serf members follow every jump, and would drop the events of a
 * node that stayed behind as too old.
 */
export const maxLamportTime = 2 ** 53 - 2 ** 32;

/**
 * The limit for times from sources that this node chose itself: the state of a member that it
 * dialed, or its own snapshot. A cluster whose clocks were pushed to `maxLamportTime` keeps
 * counting above it. A node that joins later must be able to catch up, or events wouldn't be
 * delivered in either direction.
 */
export const maxCatchUpTime = 2 ** 53 - 2 ** 31;

/**
 * The largest jump allowed above `maxLamportTime`. Members' clocks differ by at most a burst of
 * messages.
 */
const shortJump = 1_024;

/**
 * A logical clock that orders messages from different members without relying on wall clocks
 * (protocol/serf §6).
 */
export class LamportClock {
  #time = 0;

  /** The time of this node's next message. */
  get time(): number {
    return this.#time;
  }

  /** Advances the clock by one and returns the new time. */
  increment(): number {
    this.#time += 1;
    return this.#time;
  }

  /** Whether a Lamport time from another member is plausible. */
  accepts(seen: number): boolean {
    if (!Number.isSafeInteger(seen) || seen < 0) return false;
    return seen <= maxLamportTime || seen <= this.#time + shortJump;
  }

  /**
   * Advances the clock past `seen`, the time of a received message. Returns false and changes
   * nothing for an implausible time.
   */
  witness(seen: number): boolean {
    return this.accepts(seen) && this.#advancePast(seen);
  }

  /**
   * Like `witness`, but accepts times up to `maxCatchUpTime`. It is only used for sources that this
   * node chose, such as a member that it dialed, and never for packets.
   */
  catchUp(seen: number): boolean {
    const isInRange = Number.isSafeInteger(seen) && seen >= 0 && seen <= maxCatchUpTime;
    return isInRange ? this.#advancePast(seen) : this.witness(seen);
  }

  #advancePast(seen: number): true {
    if (seen >= this.#time) this.#time = seen + 1;
    return true;
  }
}
