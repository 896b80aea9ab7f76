import type { CheckResult } from './check.js';
import type { Check } from './check-schema.js';

/** The state accumulated from a service's checks. */
export interface CheckState {
  readonly isDown: boolean;
  /** Whether results change so often that the service is unreliable. It may be up or down. */
  readonly isFlapping: boolean;
  /** Reason for the most recent failure. */
  readonly reason?: string | undefined;
  /** The warning of the most recent check that passed. */
  readonly warning?: string | undefined;
  /** The response time of the most recent check, if it passed. */
  readonly responseMs?: number | undefined;
  /** Whether the last check failed. Undefined until the first check after the agent starts. */
  readonly wasBad?: boolean;
  /** Number of consecutive results that contradict `isDown`. */
  readonly consecutiveResults: number;
  /**
   * A decaying count of transitions between success and failure. Each transition adds 1, and each
   * check decays it by 2%.
   */
  readonly flapScore: number;
}

export const newService: CheckState = {
  isDown: false,
  isFlapping: false,
  consecutiveResults: 0,
  flapScore: 0,
};

/**
 * Thresholds for `flapScore`. An isolated failure adds 2, so a service starts flapping after three
 * such failures in quick succession, and stops after about 35 identical results.
 */
const flapping = { begin: 5, end: 3, max: 6 };

/**
 * Returns the state after another check. A service goes down after `failures` consecutive failures,
 * and up after `recoveries` consecutive successes. The first check after the agent starts takes
 * effect immediately. A flapping service can go down but not up.
 */
export function afterCheck(
  state: CheckState,
  { problem, warning, responseMs }: CheckResult,
  { failures, recoveries }: Pick<Check, 'failures' | 'recoveries'>,
): CheckState {
  const isBad = problem !== undefined;
  const { wasBad = isBad } = state;
  const flapScore = Math.min(flapping.max, state.flapScore * 0.98 + (isBad === wasBad ? 0 : 1));
  const isFlapping = flapScore > (state.isFlapping ? flapping.end : flapping.begin);
  const consecutiveResults = isBad === state.isDown ? 0 : state.consecutiveResults + 1;
  const isEnough = isBad
    ? consecutiveResults >= failures
    : consecutiveResults >= recoveries && !isFlapping;
  const hasFlipped = consecutiveResults > 0 && (isEnough || state.wasBad === undefined);
  return {
    isDown: hasFlipped ? isBad : state.isDown,
    isFlapping,
    reason: problem ?? state.reason,
    warning: isBad ? state.warning : warning,
    responseMs,
    wasBad: isBad,
    consecutiveResults: hasFlipped ? 0 : consecutiveResults,
    flapScore,
  };
}

/**
 * Like `afterCheck`, for the state that only the status reads during a change. One pass is enough
 * to be up, because it may come from another instance than the failures did.
 */
export function afterInterimCheck(
  state: CheckState,
  result: CheckResult,
  { failures }: Pick<Check, 'failures'>,
): CheckState {
  return afterCheck(afterChange(state), result, { failures, recoveries: 1 });
}

/**
 * Resets flapping after a rollout has changed the service. The flapping belonged to the previous
 * version, and should not delay the recovery of a fixed one.
 */
export function afterChange(state: CheckState): CheckState {
  return { ...state, isFlapping: false, flapScore: 0 };
}
