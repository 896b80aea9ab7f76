import type { Check, Result } from './check.js';

/** What the checks of a service have shown so far. */
export interface ServiceState {
  readonly isDown: boolean;
  /** Whether results change so often that the service is unreliable. It may be up or down. */
  readonly isFlapping: boolean;
  /** Why the last check that failed has failed. */
  readonly reason?: string | undefined;
  /** The last result. Undefined before the first check since the start of the agent. */
  readonly wasBad?: boolean;
  /** How many results in a row contradict `isDown`. */
  readonly against: number;
  /** How often good and bad results have alternated lately: each change adds 1, and each check takes away 2 %. */
  readonly unrest: number;
}

export const newService: ServiceState = { isDown: false, isFlapping: false, against: 0, unrest: 0 };

/** One failure adds 2, so flapping begins with the third one in a short time. It ends after about 35 equal results. */
const flapping = { begin: 5, end: 3, most: 6 };

/**
 * The state after one more check. A service is down after `failures` bad results in a row, and up after `recoveries` good ones. The first
 * check since the start of the agent decides at once. While a service flaps, it can go down, but not up.
 */
export function afterCheck(
  state: ServiceState,
  { problem }: Result,
  { failures, recoveries }: Pick<Check, 'failures' | 'recoveries'>,
): ServiceState {
  const isBad = problem !== undefined;
  const { wasBad = isBad } = state;
  const unrest = Math.min(flapping.most, state.unrest * 0.98 + (isBad === wasBad ? 0 : 1));
  const isFlapping = unrest > (state.isFlapping ? flapping.end : flapping.begin);
  const against = isBad === state.isDown ? 0 : state.against + 1;
  const isEnough = isBad ? against >= failures : against >= recoveries && !isFlapping;
  const hasTurned = against > 0 && (isEnough || state.wasBad === undefined);
  return {
    isDown: hasTurned ? isBad : state.isDown,
    isFlapping,
    reason: problem ?? state.reason,
    wasBad: isBad,
    against: hasTurned ? 0 : against,
    unrest,
  };
}
