import type { Tags } from '@tserf/core';
import { byCodePoint } from '@tserf/core/internal';
import { namedServices } from './down-tag.js';

/** The tag in which a member names its services that must get no new requests: `drain=blog,shop`. `drain=true` means all of them. */
export const drainTag = 'drain';

/** The value of the tag that drains every service. */
export const drainAll = 'true';

/** The services that a member's `drain` tag names, sorted, or `'all'` for `drain=true`. Invalid names are left out. */
export function drainedServices(tags: Tags): readonly string[] | 'all' {
  return tags[drainTag]?.split(',').includes(drainAll) ? 'all' : namedServices(tags, drainTag);
}

/** Whether a member's `drain` tag covers a service. */
export function isDrained(tags: Tags, service: string): boolean {
  const drained = drainedServices(tags);
  return drained === 'all' || drained.includes(service);
}

/** The value of the tag that covers everything that the operator and the plugins have drained. */
export function mergedDrain(operator: string | undefined, plugins: string): string {
  const names = new Set(`${operator ?? ''},${plugins}`.split(',').filter(Boolean));
  return names.has(drainAll) ? drainAll : [...names].sort(byCodePoint).join(',');
}
