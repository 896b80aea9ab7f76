export interface RateTableOptions {
  /** Minimum interval between events with the same key. */
  readonly intervalMs: number;
  /** Maximum number of keys. On overflow, the key with the oldest event is evicted. */
  readonly limit: number;
}

/** A per-key rate limiter. */
export class RateTable {
  readonly #options: RateTableOptions;
  /** The time of each key's last event, oldest first. */
  readonly #lastMs = new Map<string, number>();

  constructor(options: RateTableOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#lastMs.size;
  }

  allows(key: string, nowMs: number): boolean {
    const lastMs = this.#lastMs.get(key);
    if (lastMs !== undefined && nowMs - lastMs < this.#options.intervalMs) return false;
    this.#lastMs.delete(key);
    this.#lastMs.set(key, nowMs);
    if (this.#lastMs.size > this.#options.limit) this.#forgetOldest();
    return true;
  }

  #forgetOldest(): void {
    for (const key of this.#lastMs.keys()) {
      this.#lastMs.delete(key);
      return;
    }
  }
}
