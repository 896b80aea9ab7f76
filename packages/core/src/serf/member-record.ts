import type { CopyOnWriteMap } from '../swim/copy-on-write-map.js';
import type { Member } from '../swim/member.js';
import { decodeTags } from '../wire/tags.js';
import { sameVersions } from '../wire/versions.js';
import { hasMarker, hasNoAgent } from './marker.js';
import type { MemberStatus, SerfMember, Tags } from './member.js';

/**
 * A member together with the Serf layer's bookkeeping for it (protocol/serf §7.1). Records are
 * immutable.
 */
export interface MemberRecord {
  readonly member: SerfMember;
  /** Lamport time of the last intent that was applied; 0 means none. */
  readonly statusLTime: number;
  /**
   * When the member left or failed, in monotonic milliseconds. Only set while its status is failed
   * or left.
   */
  readonly leaveTimeMs: number | undefined;
  /** When the member last came back after it had left or failed, in monotonic milliseconds. */
  readonly returnedMs: number | undefined;
  /** The incarnation with which the member last left or failed. */
  readonly departedIncarnation: number;
  /**
   * When the member's last leave intent arrived, in monotonic milliseconds. Only set while it is
   * leaving.
   */
  readonly leavingSinceMs: number | undefined;
  /**
   * When a leave intent asked to prune the member while it was still alive or leaving, in monotonic
   * milliseconds.
   */
  readonly prunedMs: number | undefined;
}

/** The members of a node by name. */
export interface MemberRecords {
  readonly byName: CopyOnWriteMap<string, MemberRecord>;
  /** Member names, in order of departure. */
  readonly failed: Set<string>;
  readonly left: Set<string>;
}

/** Converts a member of the membership layer to its Serf-level representation. */
export function describeMember(from: Member, status: MemberStatus): SerfMember {
  return {
    name: from.name,
    address: from.endpoint.host,
    port: from.port,
    tags: decodeTags(from.meta),
    status,
    versions: from.versions,
    ...(!hasMarker(from.meta) && { looksLikeSerf: true }),
    ...(hasNoAgent(from.meta) && { hasNoAgent: true }),
  };
}

/** Whether two versions of a member look the same to the application. */
export function isSameMember(one: SerfMember, other: SerfMember): boolean {
  return (
    one.status === other.status &&
    one.port === other.port &&
    one.looksLikeSerf === other.looksLikeSerf &&
    one.hasNoAgent === other.hasNoAgent &&
    one.address === other.address &&
    isSameTags(one.tags, other.tags) &&
    sameVersions(one.versions, other.versions)
  );
}

function isSameTags(one: Tags, other: Tags): boolean {
  const keys = Object.keys(one);
  return (
    keys.length === Object.keys(other).length &&
    keys.every((key) => Object.hasOwn(other, key) && one[key] === other[key])
  );
}
