// Whether a change that is under way may go on. The change machine acts on the answer: a change that
// is `halted` or `revoked` goes back, and starts nothing if `returnsToStopped` says so. `revoked` is about
// the rollout's lease, and not about a key: a change that has begun doesn't look at signatures again.

import { hasVersion, isSame, type Spec } from '../protocol/spec.js';
import {
  type Change,
  hasTraffic,
  type Mandate,
  type RolloutRef,
} from '../switching/change-machine.js';
import { type Facts, openAdmission } from './facts.js';
import { bindingStopOf } from './goal.js';

/** @param ofRollout The facts of the resource that the change's rollout is about. */
export function mandateOf(facts: Facts, { course, spec }: Change, ofRollout: Facts): Mandate {
  const isOwnRollout = course.reason === 'rollout' && course.rollout.resource === facts.name;
  // Only a rollout of the resource itself can end its stop.
  if (isOwnRollout ? bindingStopOf(facts) : facts.specs.stop) return 'halted';
  if (course.reason !== 'rollout' || !hasRelease(facts)) return 'granted';

  const { id } = course.rollout;
  const { admission, specs, journal } = ofRollout;
  // A repeated command, or its commit, takes over a change to the same new version.
  const adopts = (other: Spec | undefined) =>
    other?.id === id ||
    (spec?.id === id && !isSame(spec, journal.actual) && hasVersion(other) && isSame(spec, other));
  // While a stop is in force, only a rollout that ends it may go on, even to the desired version.
  const isCommitted =
    specs.stop === undefined && (specs.latest?.id === id || adopts(specs.desired));
  if (isCommitted) return 'granted';
  return admission !== undefined && adopts(admission.spec) ? admission.mandate : 'revoked';
}

/** @param ofRollout The facts of the resource that the rollout is about. */
export function hasEnded({ id }: RolloutRef, ofRollout: Facts): boolean {
  return openAdmission(ofRollout)?.spec.id !== id || ofRollout.specs.latest?.id === id;
}

/** Whether visitors would get a release whose rollout has neither committed it nor holds the lease. */
export function isUnleased(facts: Facts): boolean {
  const { pending, confirmation } = facts.journal;
  const ofRollout = facts.restartedBy ?? facts;
  if (pending?.course.reason === 'abandonment') return pending.phase === 'verify';
  if (pending !== undefined)
    return (
      (pending.mode === 'in-place' || hasTraffic(pending)) &&
      !['granted', 'doubtful'].includes(mandateOf(facts, pending, ofRollout))
    );
  if (confirmation?.due !== 'after-rollout' || !hasRelease(facts)) return false;
  return !hasEnded(confirmation.rollout, ofRollout) && ofRollout.admission?.state !== 'leased';
}

/** False for files, and before the first release. Such changes are completed without the lease. */
function hasRelease({ isAuxiliary, canBeEmpty, journal }: Facts): boolean {
  return canBeEmpty && !isAuxiliary && journal.actual !== undefined;
}
