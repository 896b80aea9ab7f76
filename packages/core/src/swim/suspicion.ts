export interface SuspicionBounds {
  readonly minMs: number;
  readonly maxMs: number;
  readonly confirmationsWanted: number;
}

/**
 * How long a suspect has to refute. The time falls from `maxMs` to `minMs` with each confirmation
 * by another member, on a log scale, so that the first confirmations count most (Lifeguard §IV-B,
 * "Local Health Aware Suspicion"; protocol/membership §9).
 */
export function suspicionTimeoutMs(bounds: SuspicionBounds, confirmations: number): number {
  const { minMs, maxMs, confirmationsWanted } = bounds;
  if (confirmationsWanted < 1) return minMs;
  const share = Math.log(confirmations + 1) / Math.log(confirmationsWanted + 1);
  return Math.max(minMs, Math.floor(maxMs - share * (maxMs - minMs)));
}

/**
 * Tracks the suspicion of one member: when it started, who has confirmed it, and its current timer.
 */
export class Suspicion {
  /** When the suspicion started, in monotonic milliseconds. */
  readonly sinceMs: number;
  /** When the current timer is due. Earlier timers have no effect. */
  timerMs = Number.NaN;
  readonly #bounds: SuspicionBounds;
  /** The original accuser, plus at most `confirmationsWanted` others. */
  readonly #accusers = new Set<string>();
  #startMs: number;

  constructor(bounds: SuspicionBounds, accuser: string, nowMs: number) {
    this.sinceMs = nowMs;
    this.#bounds = bounds;
    this.#startMs = nowMs;
    this.#accusers.add(accuser);
  }

  get confirmations(): number {
    return this.#accusers.size - 1;
  }

  /** Whether the suspicion has all the confirmations that it needs. */
  get isConfirmed(): boolean {
    return this.confirmations >= this.#bounds.confirmationsWanted;
  }

  /** When the suspect is declared dead. */
  get endMs(): number {
    return this.#startMs + suspicionTimeoutMs(this.#bounds, this.confirmations);
  }

  /**
   * Returns when the next timer should fire: at the timeout, or after `minMs` if that is sooner.
   * Most refutations arrive within that time.
   */
  nextMs(nowMs: number): number {
    return Math.min(this.endMs, nowMs + this.#bounds.minMs);
  }

  /**
   * Adds an accuser. Returns false if it is a duplicate or there are already enough confirmations.
   */
  confirm(accuser: string): boolean {
    if (this.confirmations >= this.#bounds.confirmationsWanted) return false;
    if (this.#accusers.has(accuser)) return false;
    this.#accusers.add(accuser);
    return true;
  }

  /** Extends the suspicion by a period during which this node could not receive a refutation. */
  extend(delayMs: number): void {
    this.#startMs += delayMs;
  }
}
