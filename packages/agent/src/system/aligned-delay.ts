import { pause } from '@tserf/core/internal';

const secondMs = 1_000;

/** A timer may fire this much too early, which must not make its loop run twice. */
const earlyMs = 5;

/**
 * Shortens an interval of whole seconds so that it ends on a whole second of the monotonic clock,
 * when health checks run too. Loops that wake together cost less, and can share their reads.
 */
export function alignedDelayMs(intervalMs: number): number {
  const lateMs = ((performance.now() + earlyMs) % secondMs) - earlyMs;
  return intervalMs - lateMs;
}

/** A `wait` for a loop that runs every second. See `alignedDelayMs`. */
export function nextSecond(signal: AbortSignal): Promise<void> {
  return pause(alignedDelayMs(secondMs), signal);
}
