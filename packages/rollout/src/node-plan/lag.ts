// See docs/internals/protocol/rollouts.md, "Nodes that are behind".

import { compare } from '../protocol/precedence.js';
import { hasVersion, isSame } from '../protocol/spec.js';
import { type Facts, failureOf, has, openAdmission } from './facts.js';
import { committedGoalOf } from './goal.js';
import { isUnleased } from './mandate.js';

/**
 * How a node differs from its desired state. The earlier in this list, the more readily it is drained.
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

export function lagOf(facts: Facts): Lag | undefined {
  const goal = committedGoalOf(facts);
  if (goal.type !== 'run') return undefined;
  const desired = goal.version;
  const { actual, startFailure } = facts.journal;
  const doubt = isUnleased(facts) ? 'unleased' : undefined;
  if (has(facts, desired)) return facts.observed.isStale ? 'diverged' : doubt;
  if (actual === undefined || startFailure !== undefined) return 'missed';
  if (isSame(actual, desired)) return 'diverged';
  const admitted = openAdmission(facts)?.spec;
  if (hasVersion(admitted) && compare(admitted, desired) > 0 && has(facts, admitted)) return doubt;
  if (facts.specs.versions.some(({ id }) => id === actual.id))
    return failureOf(facts) === undefined ? 'reassigned' : 'missed';
  return compare(actual, desired) > 0 ? 'diverged' : 'missed';
}
