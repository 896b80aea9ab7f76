import type { Now } from './periods.js';

/** Measures how long each key has been in a changing set. */
export class Stopwatches {
  #startsMs = new Map<string, number>();

  /** Starts timing new keys, forgets absent ones, and returns each key's age. */
  run(keys: readonly string[], now: Now): number[] {
    this.#startsMs = new Map(keys.map((key) => [key, this.#startsMs.get(key) ?? now.monotonicMs]));
    return keys.map((key) => this.ageMs(key, now));
  }

  isRunning(key: string): boolean {
    return this.#startsMs.has(key);
  }

  ageMs(key: string, { monotonicMs }: Now): number {
    return monotonicMs - (this.#startsMs.get(key) ?? monotonicMs);
  }
}
