import type { Endpoint } from '../wire/endpoint.js';
import type { Tags } from '../wire/tags.js';
import type { NodeVersions } from '../wire/versions.js';

/** The status of a member in Serf (protocol/serf §7.1). */
export type MemberStatus = 'none' | 'alive' | 'leaving' | 'left' | 'failed';

export type { Tags } from '../wire/tags.js';

/** A member of the cluster. These objects are immutable; a change produces a new one. */
export interface SerfMember {
  readonly name: string;
  /** An IP address, such as `10.0.0.5` or `fd00::5`. */
  readonly address: string;
  readonly port: number;
  readonly tags: Tags;
  readonly status: MemberStatus;
  readonly versions: NodeVersions;
  /**
   * Set unless the member has announced that it runs tserf, which it can't if its tags are full or
   * its `protocol` is 2.
   */
  readonly looksLikeSerf?: true;
  /** Set if the member is known to run Serf or only the library, so that it has no plugins. */
  readonly hasNoAgent?: true;
}

/** A member that has this tag, with any value, ranks last among the candidates for a key. */
export const unfitTag = 'unfit';

/** The value of that tag on a member that has released its keys, and is no candidate at all. */
export const released = 'released';

/** The values that a node gives its own `unfit` tag. */
export type Unfitness =
  /** The application's thread is blocked, or recently was. */
  | 'blocked'
  /** The application's thread has been blocked for at least 15 seconds, and still is. */
  | 'hung'
  /** The process has run out of file descriptors, or recently had. */
  | 'starved'
  /** The node has repeatedly been declared failed. */
  | 'flapping';

/** Returns 0 for a fit member, 1 for an unfit one, and 2 for one that certainly can't work now. */
export function handicapOf({ tags }: { readonly tags?: Tags }): number {
  if (tags === undefined || !Object.hasOwn(tags, unfitTag)) return 0;
  return tags[unfitTag] === ('hung' satisfies Unfitness) ? 2 : 1;
}

/** Where a member receives packets and streams. */
export function endpointOfMember({ address: host, port }: SerfMember): Endpoint {
  return { host, port };
}

export function isAt({ address, port }: SerfMember, endpoint: Endpoint): boolean {
  return address === endpoint.host && port === endpoint.port;
}

/**
 * The kinds of membership change. `member-reap` means that a departed member was removed from the
 * list.
 */
export type MemberEventType =
  'member-join' | 'member-leave' | 'member-failed' | 'member-update' | 'member-reap';

/** A membership change that affects one or more members. */
export interface MemberEvent {
  readonly type: MemberEventType;
  readonly members: readonly SerfMember[];
}
