import type { Awareness } from './awareness.js';
import type { SwimProfile } from './options.js';

/** How long after a silence the news of its consequences may still arrive. */
const aftermathMs = 30_000;

/**
 * Notices when this node was declared failed during a silence of its own, in which nobody answered
 * its probes, not even with a nack. A member that is cut off declares the healthy ones failed too, so
 * an accusation alone doesn't say which side had the problem (protocol/serf §26.4).
 */
export class Outages {
  readonly #profile: SwimProfile;
  readonly #awareness: Awareness;
  readonly #report: () => void;
  /** Undefined until the first answer, so that a process is never blamed for its predecessor. */
  #answeredMs: number | undefined;
  #silenceEndedMs = Number.NEGATIVE_INFINITY;
  /** Whether an accusation since the last answer is waiting for a silence to confirm it. */
  #isAccused = false;

  constructor(profile: SwimProfile, awareness: Awareness, report: () => void) {
    this.#profile = profile;
    this.#awareness = awareness;
    this.#report = report;
  }

  accused(nowMs: number): void {
    this.#isAccused = true;
    this.#confirm(nowMs);
  }

  probeFailed(nowMs: number): void {
    this.#confirm(nowMs);
  }

  probeAnswered(nowMs: number): void {
    if (this.#isSilent(nowMs)) this.#silenceEndedMs = nowMs;
    this.#confirm(nowMs);
    this.#isAccused = false;
    this.#answeredMs = nowMs;
  }

  #confirm(nowMs: number): void {
    const wasSilent = this.#isSilent(nowMs) || nowMs - this.#silenceEndedMs < aftermathMs;
    if (!this.#isAccused || !wasSilent) return;
    this.#isAccused = false;
    this.#report();
  }

  #isSilent(nowMs: number): boolean {
    const { suspicionMult, probeIntervalMs } = this.#profile;
    // A node with a high score probes less often, which is no silence.
    const limitMs = (suspicionMult + this.#awareness.score) * probeIntervalMs;
    return this.#answeredMs !== undefined && nowMs - this.#answeredMs > limitMs;
  }
}
