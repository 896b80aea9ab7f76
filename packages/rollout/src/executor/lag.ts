// See docs/internals/protocol/rollouts.md, "Nodes that are behind".

import { compare } from '../protocol/precedence.js';
import { hasVersion, isSame, type VersionSpec } from '../protocol/spec.js';
import type { Executor } from './executor.js';

/**
 * How a node differs from its desired state, worst first.
 *
 * - `missed`: it lacks a committed version, or a rollback could not start its version.
 * - `reassigned`: its version is still committed for other selectors, as after a change of tags.
 * - `diverged`: it has a version that was never committed, or is due for a restart or a repair. This
 *   can happen to most nodes at once, as after an interrupted rollout.
 * - `unleased`: it has the release of a rollout that may or may not still be running.
 */
const lags = ['missed', 'reassigned', 'diverged', 'unleased'] as const;

export type Lag = (typeof lags)[number];

/** The resources of one service that differ from the desired state. */
export interface ServiceLag {
  readonly worst: Lag;
  readonly resources: readonly string[];
}

export function worstLag(one: Lag, other = one): Lag {
  return lags.indexOf(one) < lags.indexOf(other) ? one : other;
}

/** @param committed All committed specs of the executor's resource. */
export function lagOf(executor: Executor, committed: readonly VersionSpec[]): Lag | undefined {
  const { actual, desired, admission, condition } = executor;
  if (desired === undefined || executor.stateProblem !== undefined) return undefined;
  if (executor.stop !== undefined) return undefined;
  const doubt = executor.isUnleased ? 'unleased' : undefined;
  if (executor.has(desired)) return condition.isStale ? 'diverged' : doubt;
  if (actual === undefined || condition.startProblem !== undefined) return 'missed';
  if (isSame(actual, desired)) return 'diverged';
  const isRollingOut = admission?.isFinished === false && compare(admission.spec, desired) > 0;
  if (isRollingOut && hasVersion(admission.spec) && executor.has(admission.spec)) return doubt;
  if (committed.some(({ id }) => id === actual.id))
    return executor.failure === undefined ? 'reassigned' : 'missed';
  return compare(actual, desired) > 0 ? 'diverged' : 'missed';
}
