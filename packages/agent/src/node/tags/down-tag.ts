import type { Tags } from '@tserf/core';
import { byCodePoint } from '@tserf/core/internal';

/** The tag in which a member lists its services that are down, such as `down=redis,web`. */
export const downTag = 'down';

/**
 * Matches valid service names. `true` and `false` are reserved because in the `drain` tag they mean
 * all services and none.
 */
export const serviceNamePattern = /^(?!(?:true|false)$)[\w.-]{1,64}$/;

/** Maximum number of names to parse from one tag. No more than this fit in a member's tags. */
const serviceLimit = 256;

/**
 * Returns a member's services that are down, sorted. Invalid names are skipped, because the tag
 * comes from another node.
 */
export function downServices(tags: Tags): readonly string[] {
  return namedServices(tags, downTag);
}

/** Stands in the `down` tag for services whose names don't fit. The inventory then has them. */
export const unlistedDown = '*';

/** Whether a member's `down` tag has `*` or a group in place of some names. */
export function hasUnlistedDown(tags: Tags): boolean {
  return tags[downTag]?.includes(unlistedDown) ?? false;
}

/**
 * Whether a member's `down` tag names a service, or may have no room to. Don't send it requests in
 * either case.
 */
export function mayBeDown(tags: Tags, service: string): boolean {
  const entries = tags[downTag]?.split(',') ?? [];
  return (
    entries.includes(unlistedDown) ||
    covers([...downServices(tags), ...namedGroups(tags, downTag)], service)
  );
}

/** Returns `shop.*` for `shop.worker`. A name without a dot is a group by itself. */
export function groupOf(service: string): string {
  return service.replace(/\..*/, '.*');
}

/** Whether a list of services and groups includes a service. */
export function covers(entries: readonly string[], service: string): boolean {
  return entries.includes(service) || entries.includes(groupOf(service));
}

/** The valid groups, such as `shop.*`, in a tag that lists services. */
export function namedGroups(tags: Tags, tag: string): readonly string[] {
  return tags[tag]?.split(',', serviceLimit).filter((entry) => /^[\w-]*\.\*$/.test(entry)) ?? [];
}

/** The valid names in a tag that lists services, sorted. */
export function namedServices(tags: Tags, tag: string): readonly string[] {
  // Fast path, because in a large cluster few members have the tag.
  if (!Object.hasOwn(tags, tag)) return [];
  const text = tags[tag] ?? '';
  const names = text.split(',', serviceLimit).filter((name) => serviceNamePattern.test(name));
  return [...new Set(names)].sort(byCodePoint);
}
