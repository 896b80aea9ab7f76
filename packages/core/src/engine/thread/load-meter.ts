/** How long to accumulate events under load. Posting a batch costs as much as dozens of events. */
export const gatherMs = 10;

/** More notices than this within `gatherMs` count as load, which is 1,000 per second. */
const loadCount = 10;

/** Decides whether notices arrive fast enough to be worth delaying. */
export class LoadMeter {
  #windowStartMs = Number.NEGATIVE_INFINITY;
  #count = 0;
  /** The count of the previous window, so that sustained load is recognized from its start. */
  #countBefore = 0;

  /** Counts a notice, and returns whether the engine is under load. */
  add(nowMs: number): boolean {
    const elapsedMs = nowMs - this.#windowStartMs;
    if (elapsedMs >= gatherMs) {
      this.#countBefore = elapsedMs < 2 * gatherMs ? this.#count : 0;
      this.#count = 0;
      this.#windowStartMs = nowMs;
    }
    this.#count += 1;
    return Math.max(this.#count, this.#countBefore) > loadCount;
  }
}
