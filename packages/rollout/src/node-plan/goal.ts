// What a node should be doing with a resource. The first rule that applies decides.

import { compare, endsStop } from '../protocol/precedence.js';
import type { RolloutSpec, SpecOf, VersionSpec } from '../protocol/spec.js';
import { type Facts, has, hasStopped, openAdmission } from './facts.js';

export type Goal =
  /** Only the coordinator's steps change the resource. */
  { readonly type: 'follow-rollout'; readonly spec: RolloutSpec } | CommittedGoal;

/** What the node works toward by itself. */
export type CommittedGoal =
  /** It cannot know what is installed or wanted, so it leaves everything as it is. */
  | { readonly type: 'hold'; readonly reason: string }
  /** This holds even if the stop's signer has been revoked since. */
  | { readonly type: 'stay-stopped'; readonly stop: SpecOf<'stop'> }
  /** See activation.ts for when it has to wait instead. */
  | { readonly type: 'run'; readonly version: VersionSpec }
  /** No version is meant for this node. What is installed keeps running. */
  | { readonly type: 'unmanaged' };

export function goalOf(facts: Facts): Goal {
  const spec = followedRollout(facts);
  return spec === undefined ? committedGoalOf(facts) : { type: 'follow-rollout', spec };
}

/** The goal that the node returns to after a rollout, and that its status is measured against. */
export function committedGoalOf({ stateProblem, specs }: Facts): CommittedGoal {
  if (stateProblem !== undefined) return { type: 'hold', reason: stateProblem };
  if (specs.stop !== undefined) return { type: 'stay-stopped', stop: specs.stop };
  if (specs.desired !== undefined) return { type: 'run', version: specs.desired };
  return { type: 'unmanaged' };
}

export function hasReachedGoal(facts: Facts): boolean {
  const goal = committedGoalOf(facts);
  switch (goal.type) {
    case 'hold':
      return false;
    case 'stay-stopped':
      return hasStopped(facts);
    case 'run':
      return has(facts, goal.version);
    case 'unmanaged':
      return true;
  }
}

/**
 * The stop that this node must obey now. An admitted rollout that ends it, such as a start, suspends
 * it. If that rollout is not committed, the stop applies again.
 */
export function bindingStopOf(facts: Facts): SpecOf<'stop'> | undefined {
  const { stop } = facts.specs;
  const admitted = openAdmission(facts)?.spec;
  return stop && admitted && endsStop(admitted, stop) ? undefined : stop;
}

/** Whether a change that fails leaves the resource stopped. It never starts what wasn't running. */
export function returnsToStopped({ specs, journal }: Facts): boolean {
  return specs.stop !== undefined || journal.wasStopped;
}

/** Whether a committed spec is the admitted rollout's own, or has overtaken it. */
export function isDecided({ specs: { latest } }: Facts, admitted: RolloutSpec): boolean {
  return latest !== undefined && compare(latest, admitted) >= 0;
}

function followedRollout(facts: Facts): RolloutSpec | undefined {
  const admission = openAdmission(facts);
  if (admission === undefined || admission.state === 'abandoned') return undefined;
  const isOver = isDecided(facts, admission.spec) || bindingStopOf(facts) !== undefined;
  return isOver ? undefined : admission.spec;
}
