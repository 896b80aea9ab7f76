import { after, pause, type Timer } from '@tserf/core/internal';

/** A source of time and randomness, which a simulation replaces. */
export interface AgentClock {
  /** The wall clock, in milliseconds since the epoch. */
  clockMs(): number;
  /** A monotonic clock, in milliseconds. */
  nowMs(): number;
  after(ms: number, run: () => void): Pick<Timer, 'cancel'>;
  /** Resolves after `ms`, or when `signal` aborts. */
  pause(ms: number, signal: AbortSignal): Promise<void>;
  random(): number;
}

export const realClock: AgentClock = {
  clockMs: () => Date.now(),
  nowMs: () => performance.now(),
  after,
  pause,
  random: () => Math.random(),
};

/** Resolves when `work` does, or after `limitMs`. */
export async function waitAtMost(
  clock: AgentClock,
  limitMs: number,
  work: Promise<unknown>,
): Promise<void> {
  const late = Promise.withResolvers<void>();
  const timer = clock.after(limitMs, late.resolve);
  await Promise.race([work, late.promise]).finally(() => timer.cancel());
}
