import type { SwimProfile } from './options.js';

/** How long after a silence the news of its consequences may still arrive. */
const aftermathMs = 30_000;

/**
 * Notices when none of this node's probes have been answered for long enough that the others may have
 * declared it failed. A member that is cut off declares the healthy ones failed too, so an accusation
 * alone doesn't say which side had the problem.
 */
export class Silence {
  readonly #limitMs: number;
  /** Undefined until the first answer, so that a process is never blamed for its predecessor. */
  #answeredMs: number | undefined;
  #endedMs = Number.NEGATIVE_INFINITY;

  constructor({ suspicionMult, probeIntervalMs }: SwimProfile) {
    this.#limitMs = suspicionMult * probeIntervalMs;
  }

  probeAnswered(nowMs: number): void {
    if (this.#lasts(nowMs)) this.#endedMs = nowMs;
    this.#answeredMs = nowMs;
  }

  /** Whether a silence lasts, or has only just ended. */
  isRecent(nowMs: number): boolean {
    return this.#lasts(nowMs) || nowMs - this.#endedMs < aftermathMs;
  }

  #lasts(nowMs: number): boolean {
    return this.#answeredMs !== undefined && nowMs - this.#answeredMs > this.#limitMs;
  }
}
