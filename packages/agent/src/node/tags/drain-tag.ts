import type { Tags } from '@tserf/core';
import { namedServices } from './down-tag.js';

/** The tag in which a member names its services that must get no new requests: `drain=blog,shop`. `drain=true` means all of them. */
export const drainTag = 'drain';

/** The value of the tag that drains every service. */
export const drainAll = 'true';

/** The services that a member's `drain` tag names, sorted, or `'all'` for `drain=true`. Invalid names are left out. */
export function drainedServices(tags: Tags): readonly string[] | 'all' {
  const names = namedServices(tags, drainTag);
  return names.includes(drainAll) ? 'all' : names.filter((name) => name !== 'false');
}

/** Whether a member's `drain` tag covers a service. */
export function isDrained(tags: Tags, service: string): boolean {
  const drained = drainedServices(tags);
  return drained === 'all' || drained.includes(service);
}
