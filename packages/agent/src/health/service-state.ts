import type { CheckResult } from './check.js';
import type { Check } from './check-schema.js';

/** What the checks of a service have shown so far. */
export interface ServiceState {
  readonly isDown: boolean;
  /** Whether results change so often that the service is unreliable. It may be up or down. */
  readonly isFlapping: boolean;
  /** Reason for the most recent failure. */
  readonly reason?: string | undefined;
  /** The warning of the most recent check that passed. */
  readonly warning?: string | undefined;
  /** The response time of the most recent check, if it passed. */
  readonly responseMs?: number | undefined;
  /** The last result. Undefined before the first check since the start of the agent. */
  readonly wasBad?: boolean;
  /** How many results in a row contradict `isDown`. */
  readonly consecutiveResults: number;
  /** How often good and bad results have alternated lately: each change adds 1, and each check takes away 2 %. */
  readonly flapScore: number;
}

export const newService: ServiceState = {
  isDown: false,
  isFlapping: false,
  consecutiveResults: 0,
  flapScore: 0,
};

/** One failure adds 2, so flapping begins with the third one in a short time. It ends after about 35 equal results. */
const flapping = { begin: 5, end: 3, most: 6 };

/**
 * The state after one more check. A service is down after `failures` bad results in a row, and up after `recoveries` good ones. The first
 * check since the start of the agent decides at once. While a service flaps, it can go down, but not up.
 */
export function afterCheck(
  state: ServiceState,
  { problem, warning, responseMs }: CheckResult,
  { failures, recoveries }: Pick<Check, 'failures' | 'recoveries'>,
): ServiceState {
  const isBad = problem !== undefined;
  const { wasBad = isBad } = state;
  const flapScore = Math.min(flapping.most, state.flapScore * 0.98 + (isBad === wasBad ? 0 : 1));
  const isFlapping = flapScore > (state.isFlapping ? flapping.end : flapping.begin);
  const consecutiveResults = isBad === state.isDown ? 0 : state.consecutiveResults + 1;
  const isEnough = isBad
    ? consecutiveResults >= failures
    : consecutiveResults >= recoveries && !isFlapping;
  const hasTurned = consecutiveResults > 0 && (isEnough || state.wasBad === undefined);
  return {
    isDown: hasTurned ? isBad : state.isDown,
    isFlapping,
    reason: problem ?? state.reason,
    warning: isBad ? state.warning : warning,
    responseMs,
    wasBad: isBad,
    consecutiveResults: hasTurned ? 0 : consecutiveResults,
    flapScore,
  };
}

/** The state after a rollout has changed the service. What flapped was the previous version, so a fix need not wait for that to end. */
export function afterChange(state: ServiceState): ServiceState {
  return { ...state, isFlapping: false, flapScore: 0 };
}
