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
