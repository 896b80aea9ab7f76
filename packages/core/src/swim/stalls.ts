/**
 * Detects process stalls from late timers (protocol/membership §10, "Stalls"). One stall delays
 * many timers, so any timer that was due before the stall was detected is attributed to the same
 * stall.
 */
export class Stalls {
  readonly #thresholdMs: number;
  #noticedMs = Number.NEGATIVE_INFINITY;
  #lateMs = 0;

  constructor(thresholdMs: number) {
    this.#thresholdMs = thresholdMs;
  }

  isStall(dueMs: number, nowMs: number): boolean {
    return nowMs - dueMs > this.#thresholdMs;
  }

  /**
   * Records a late timer. `delayMs` is the stall time that earlier timers haven't already accounted
   * for, and is 0 if this timer reveals none.
   */
  notice(dueMs: number, nowMs: number): { readonly delayMs: number; readonly isNew: boolean } {
    if (!this.isStall(dueMs, nowMs)) return { delayMs: 0, isNew: false };
    const isNew = dueMs > this.#noticedMs;
    const knownMs = isNew ? 0 : this.#lateMs;
    const lateMs = nowMs - dueMs;
    this.#noticedMs = nowMs;
    this.#lateMs = Math.max(knownMs, lateMs);
    return { delayMs: Math.max(0, lateMs - knownMs), isNew };
  }
}
