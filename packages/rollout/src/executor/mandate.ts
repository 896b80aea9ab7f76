// What has become of the rollout behind a change. The executor is that of the rollout's resource.

import { isSame } from '../protocol/spec.js';
import type { Change, Mandate, RolloutRef } from './change-machine.js';
import type { Executor } from './executor.js';

type Records = Pick<Executor, 'admission' | 'desired' | 'actual'>;

export function mandateOf({ id }: RolloutRef, { spec }: Change, records: Records): Mandate {
  const { admission, desired, actual } = records;
  // A repeated command, or its commit, takes over a change to the same new version.
  const adopts = (other: Change['spec']) =>
    other?.id === id || (spec?.id === id && !isSame(spec, actual) && isSame(spec, other));
  if (adopts(desired)) return 'granted';
  return admission !== undefined && adopts(admission.spec) ? admission.mandate : 'revoked';
}

export function hasEnded({ id }: RolloutRef, { admission, desired }: Records): boolean {
  return admission?.spec.id !== id || admission.isFinished || desired?.id === id;
}
