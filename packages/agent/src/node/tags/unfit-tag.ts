import type { Tags } from '@tserf/core';
import { type Unfitness, unfitTag } from '@tserf/core/internal';

/** Whether the gossip thread says that the member's main thread has been blocked for 15 s or more. */
export function isHung(tags: Tags): boolean {
  return tags[unfitTag] === ('hung' satisfies Unfitness);
}
