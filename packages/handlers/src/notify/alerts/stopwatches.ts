import type { Now } from './periods.js';

/** Measures for how long each of a changing set of keys has been in the set. */
export class Stopwatches {
  #startsMs = new Map<string, number>();

  /** Starts those that are new, forgets those that are missing, and returns the age of each. */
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
