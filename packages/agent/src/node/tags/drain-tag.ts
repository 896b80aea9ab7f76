import type { Tags } from '@tserf/core';
import { byCodePoint } from '@tserf/core/internal';
import { covers, namedGroups, namedServices } from './down-tag.js';

/**
 * The tag in which a member lists its services that must not receive new requests, such as
 * `drain=blog,shop`. `drain=true` covers all of them.
 */
export const drainTag = 'drain';

/** The value of the tag that drains every service. */
export const drainAll = 'true';

/**
 * Returns the services in a member's `drain` tag, sorted, or `'all'` for `drain=true`. Invalid
 * names are skipped. If the member's tags are full, groups such as `shop.*` follow the names.
 */
export function drainedServices(tags: Tags): readonly string[] | 'all' {
  if (tags[drainTag]?.split(',').includes(drainAll)) return 'all';
  return [...namedServices(tags, drainTag), ...namedGroups(tags, drainTag)];
}

/** Whether a member's `drain` tag covers a service. */
export function isDrained(tags: Tags, service: string): boolean {
  const drained = drainedServices(tags);
  return drained === 'all' || covers(drained, service);
}

/** Merges the `drain` values of the operator and the plugins. */
export function mergedDrain(operator: string | undefined, plugins: string): string {
  const names = new Set(`${operator ?? ''},${plugins}`.split(',').filter(Boolean));
  return names.has(drainAll) ? drainAll : [...names].sort(byCodePoint).join(',');
}
