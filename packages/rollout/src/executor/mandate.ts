// What has become of the rollout behind a change.

import { hasVersion, isSame, type Spec, type VersionSpec } from '../protocol/spec.js';
import type { Change, Mandate, RolloutRef } from '../switching/change-machine.js';
import type { Admission } from './admission.js';

/** What this node knows about the rollout's own resource. */
interface Records {
  readonly admission: Admission | undefined;
  readonly desired: VersionSpec | undefined;
  readonly latest: Spec | undefined;
  readonly actual: VersionSpec | undefined;
  readonly stop: Spec | undefined;
}

export function mandateOf({ id }: RolloutRef, { spec }: Change, records: Records): Mandate {
  const { admission, desired, latest, actual, stop } = records;
  // A repeated command, or its commit, takes over a change to the same new version.
  const adopts = (other: Spec | undefined) =>
    other?.id === id ||
    (spec?.id === id && !isSame(spec, actual) && hasVersion(other) && isSame(spec, other));
  // While a stop is in force, only a rollout that ends it may go on, even to the desired version.
  if (stop === undefined && (latest?.id === id || adopts(desired))) return 'granted';
  return admission !== undefined && adopts(admission.spec) ? admission.mandate : 'revoked';
}

export function hasEnded({ id }: RolloutRef, { admission, latest }: Records): boolean {
  return admission?.spec.id !== id || admission.isFinished || latest?.id === id;
}
