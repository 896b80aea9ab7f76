import type { Tags } from '@tserf/core';
import { byCodePoint } from '@tserf/core/internal';

/** The tag in which a member names its services that are down: `down=redis,web`. */
export const downTag = 'down';

/** What the name of a service may look like. `true` and `false` are reserved: in the `drain` tag, they mean all services and none. */
export const serviceNamePattern = /^(?!(?:true|false)$)[\w.-]{1,64}$/;

/** More than fit into the tags of a member. */
const serviceLimit = 100;

/** The services of a member that are down, sorted. The tag comes from another node: names that are invalid are left out. */
export function downServices(tags: Tags): readonly string[] {
  return namedServices(tags, downTag);
}

/** The valid names in a tag that lists services, sorted. */
export function namedServices(tags: Tags, tag: string): readonly string[] {
  // Of thousands of members, few have the tag.
  if (!Object.hasOwn(tags, tag)) return [];
  const text = tags[tag] ?? '';
  const names = text.split(',', serviceLimit).filter((name) => serviceNamePattern.test(name));
  return [...new Set(names)].sort(byCodePoint);
}
