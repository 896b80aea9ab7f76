import type { Tags } from '@tserf/core';
import { namedServices } from './down-tag.js';

/** The tag in which a member names its warnings: `warn=disk,shop`. Unlike `down`, it takes the member out of no pool. */
export const warnTag = 'warn';

/** The names of a member's warnings, sorted. The tag comes from another node, so invalid names are left out. */
export function warningNames(tags: Tags): readonly string[] {
  return namedServices(tags, warnTag);
}
