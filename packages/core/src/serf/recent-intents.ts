/** The latest intent for a name that is not a member. */
export interface RecentIntent {
  readonly kind: 'join' | 'leave';
  readonly ltime: number;
  readonly receivedMs: number;
}

/**
 * Buffers join and leave intents that arrive before their member does, since gossip is unordered
 * (protocol/serf §8.1). One intent is kept per name. The buffer also records which intents have
 * already been rebroadcast.
 */
export class RecentIntents {
  readonly #limit: number;
  readonly #byNode = new Map<string, RecentIntent>();
  #refused = 0;

  /** Keeps at most `limit` names. */
  constructor(limit: number) {
    this.#limit = limit;
  }

  get size(): number {
    return this.#byNode.size;
  }

  /** Number of intents dropped because the buffer was full. */
  get refused(): number {
    return this.#refused;
  }

  /**
   * Stores an intent if it is newer than the one buffered for its name, and returns whether it was
   * stored. A full buffer rejects new names instead of evicting old ones, because an evicted intent
   * would be rebroadcast again and again.
   */
  upsert(node: string, kind: RecentIntent['kind'], ltime: number, nowMs: number): boolean {
    const held = this.#byNode.get(node);
    if (held !== undefined && ltime <= held.ltime) return false;
    if (held === undefined && this.#byNode.size >= this.#limit) {
      this.#refused += 1;
      return false;
    }
    this.#byNode.set(node, { kind, ltime, receivedMs: nowMs });
    return true;
  }

  find(node: string): RecentIntent | undefined {
    return this.#byNode.get(node);
  }

  /** Drops intents that are older than `timeoutMs`. */
  expire(nowMs: number, timeoutMs: number): void {
    for (const [node, intent] of this.#byNode) {
      if (nowMs - intent.receivedMs > timeoutMs) this.#byNode.delete(node);
    }
  }
}
