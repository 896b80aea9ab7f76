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
}

export function mandateOf({ id }: RolloutRef, { spec }: Change, records: Records): Mandate {
  const { admission, desired, latest, actual } = records;
  // A repeated command, or its commit, takes over a change to the same new version.
  const adopts = (other: Spec | undefined) =>
    other?.id === id ||
    (spec?.id === id && !isSame(spec, actual) && hasVersion(other) && isSame(spec, other));
  if (desired?.id === id || latest?.id === id) return 'granted';
  // Only a rollout may end a stop, even with the desired version.
  if (adopts(desired) && latest?.type !== 'stop') return 'granted';
  return admission !== undefined && adopts(admission.spec) ? admission.mandate : 'revoked';
}

export function hasEnded({ id }: RolloutRef, { admission, latest }: Records): boolean {
  return admission?.spec.id !== id || admission.isFinished || latest?.id === id;
}
