import { isUnspecified } from '../wire/endpoint.js';
import { memberNameProblem } from '../wire/message-codec.js';
import type { Alive, Dead, PushPullNode, Suspect } from '../wire/messages.js';
import type { NodeVersions } from '../wire/versions.js';
import { isIncarnation } from './incarnation.js';
import type { Member } from './member.js';

/** Why a message or request was refused. These are also the names of counters. */
export type RefusalReason =
  /** The name is empty, too long or has control characters (protocol/membership M25). */
  | 'name'
  /** The address is neither 4 nor 16 bytes long, or is unspecified. */
  | 'address'
  | 'port'
  /** The protocol versions are missing, or their range is empty. */
  | 'versions'
  | 'meta'
  /** The incarnation is 0, which no node announces, or 2^32 − 1, which cannot be refuted. */
  | 'incarnation'
  /** The address is outside the allowed networks. */
  | 'network'
  | 'memberLimit'
  /** The Serf layer refused the member. */
  | 'veto'
  /** Too many indirect pings for other members are in flight. */
  | 'relayLimit'
  /** Too many pings for the Serf layer are in flight. */
  | 'pingLimit'
  /** The ping is for another node. */
  | 'wrongPing'
  /** The message isn't allowed on a stream. */
  | 'streamMessage'
  /** The message does not fit into a packet. */
  | 'tooLong';

/** The maximum size of a member's metadata (protocol/wire §12). */
export const maxMetaBytes = 512;

/**
 * Returns why an alive message is invalid, or `undefined` if it is valid (protocol/membership M1,
 * M2, M25). This runs before a member is created, because random bytes can look like an alive
 * message. The name is only checked if it is new.
 */
export function aliveProblem(alive: Alive, isKnownName: boolean): RefusalReason | undefined {
  if (!isKnownName && memberNameProblem(alive.node) !== undefined) return 'name';
  const { length } = alive.address;
  if ((length !== 4 && length !== 16) || isUnspecified(alive.address)) return 'address';
  if (alive.port < 1 || alive.port > 65_535) return 'port';
  if (!areVersions(alive.versions)) return 'versions';
  if (alive.meta.length > maxMetaBytes) return 'meta';
  if (!isIncarnation(alive.incarnation)) return 'incarnation';
  return undefined;
}

/**
 * Returns why an accusation is invalid, or `undefined` if it is valid. Accusations against unknown
 * members are ignored anyway.
 */
export function accusationProblem(accusation: Suspect | Dead): RefusalReason | undefined {
  if (!isIncarnation(accusation.incarnation)) return 'incarnation';
  if (memberNameProblem(accusation.from) !== undefined) return 'name';
  return undefined;
}

/**
 * Whether the node advertises a usable protocol range. False if the range is empty, or if all six
 * version fields are zero, which means unknown (protocol/membership §4 step 2).
 */
function areVersions(versions: NodeVersions): boolean {
  const { protocolMin, protocolMax } = versions;
  return protocolMin > 0 && protocolMax >= protocolMin;
}

type Versioned = Pick<Member | PushPullNode, 'name' | 'state' | 'versions'>;

/**
 * Returns why two member lists can't be merged, or `undefined` if they can. The merge is impossible
 * if one member uses a version that another doesn't support (protocol/wire §11). Only live and
 * suspect members count. Entries without versions are ignored here and rejected individually during
 * the merge.
 */
export function versionProblem(
  remote: readonly Versioned[],
  local: readonly Versioned[],
): string | undefined {
  const speakers = [...speakersOf(remote), ...speakersOf(local)];
  const protocol = { min: 0, max: 255 };
  const delegate = { min: 0, max: 255 };
  for (const { state, versions } of speakers) {
    // A suspect may already be gone, so its supported range doesn't count.
    if (state !== 'alive') continue;
    protocol.min = Math.max(protocol.min, versions.protocolMin);
    protocol.max = Math.min(protocol.max, versions.protocolMax);
    delegate.min = Math.max(delegate.min, versions.delegateMin);
    delegate.max = Math.min(delegate.max, versions.delegateMax);
  }
  for (const { name, versions } of speakers) {
    const { protocolCurrent, delegateCurrent } = versions;
    if (protocolCurrent < protocol.min || protocolCurrent > protocol.max) {
      return `"${name}" uses protocol version ${protocolCurrent}; the other members support ${protocol.min} to ${protocol.max}`;
    }
    if (delegateCurrent < delegate.min || delegateCurrent > delegate.max) {
      return `"${name}" uses Serf protocol version ${delegateCurrent}; the other members support ${delegate.min} to ${delegate.max}`;
    }
  }
  return undefined;
}

/**
 * Returns the members whose versions need checking. Of consecutive members that share a versions
 * object and a state, only the first is included.
 */
function speakersOf(members: readonly Versioned[]): Versioned[] {
  const speakers: Versioned[] = [];
  let last: Versioned | undefined;
  for (const member of members) {
    if (member.versions === last?.versions && member.state === last.state) continue;
    last = member;
    const isPresent = member.state === 'alive' || member.state === 'suspect';
    if (isPresent && areVersions(member.versions)) speakers.push(member);
  }
  return speakers;
}
