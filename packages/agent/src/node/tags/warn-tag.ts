import type { Tags } from '@tserf/core';
import { namedServices } from './down-tag.js';

/**
 * The tag in which a member lists its warnings, such as `warn=disk,shop`. Unlike `down`, it doesn't
 * remove the member from any pool.
 */
export const warnTag = 'warn';

/**
 * Returns the names of a member's warnings, sorted. Invalid names are skipped, because the tag
 * comes from another node.
 */
export function warningNames(tags: Tags): readonly string[] {
  return namedServices(tags, warnTag);
}
