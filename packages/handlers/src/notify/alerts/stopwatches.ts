import type { Now } from './periods.js';

/** Measures how long each key has been in a changing set. */
export class Stopwatches {
  #startsMs = new Map<string, number>();
  #lastRunMs = 0;

  /**
   * Starts timing new keys, forgets absent ones, and returns each key's age.
   *
   * @param paused Absent keys that keep their age, without getting older.
   */
  run(keys: readonly string[], now: Now, paused: readonly string[] = []): number[] {
    const before = this.#startsMs;
    this.#startsMs = new Map(keys.map((key) => [key, before.get(key) ?? now.monotonicMs]));
    for (const key of paused) {
      const startMs = before.get(key);
      if (startMs !== undefined)
        this.#startsMs.set(key, startMs + now.monotonicMs - this.#lastRunMs);
    }
    this.#lastRunMs = now.monotonicMs;
    return keys.map((key) => this.ageMs(key, now));
  }

  isRunning(key: string): boolean {
    return this.#startsMs.has(key);
  }

  ageMs(key: string, { monotonicMs }: Now): number {
    return monotonicMs - (this.#startsMs.get(key) ?? monotonicMs);
  }
}
