import type { Tags } from '../serf/member.js';
import { byCodePoint } from '../wire/tags.js';

/** The tag in which a member names its services that are down: `down=redis,web`. */
export const downTag = 'down';

/** Without a payload, it asks a member for the state of its services. With one, it asks the plugin `uptime` for a check. */
export const servicesQuery = '_serf_tserf_uptime';

/** What the name of a service may look like. */
export const serviceName = /^[\w.-]{1,64}$/;

/** More than fit into the tags of a member. */
const serviceLimit = 100;

/** The services of a member that are down, sorted. The tag comes from another node: names that are invalid are left out. */
export function downServices(tags: Tags): readonly string[] {
  // Of thousands of members, few have the tag.
  if (!Object.hasOwn(tags, downTag)) return [];
  const text = tags[downTag] ?? '';
  const names = text.split(',', serviceLimit).filter((name) => serviceName.test(name));
  return [...new Set(names)].sort(byCodePoint);
}
