import { handicapOf, type SerfMember, type Tags } from '../serf/member.js';
import { byCodePoint } from '../wire/tags.js';
import { integerOf, textOf } from './arguments.js';

/**
 * Assigns keys to a fixed set of members by rendezvous hashing (Thaler and Ravishankar, 1998). Each
 * pair of key and member name gets a score, and the highest score wins, so a key only ever moves to
 * a member that was added or away from one that was removed. Members with the tag `unfit` rank below
 * all others, and hung ones last of all.
 *
 * @example
 * ```ts
 * const candidates = cluster.members.filter(({ status, tags }) => status === 'alive' && !tags.drain);
 * const owner = new Owners(candidates).ownerOf('user:42');
 * ```
 */
export class Owners<Member extends { readonly name: string; readonly tags?: Tags } = SerfMember> {
  /** Sorted by name. */
  readonly members: readonly Member[];
  readonly #hashed: readonly Candidate<Member>[];
  #fingerprint: string | undefined;

  constructor(members: readonly Member[]) {
    this.members = Object.freeze([...members].sort((a, b) => byCodePoint(a.name, b.name)));
    this.#hashed = this.members.map((member) => ({
      member,
      hash: hashOf(member.name),
      handicap: handicapOf(member) * scoreLimit,
    }));
  }

  /**
   * A short text that is equal, on any member, for two sets of owners that rank the same members
   * alike. Send it along to learn whether another member agrees on who owns what.
   */
  get fingerprint(): string {
    if (this.#fingerprint === undefined) {
      const ranking = this.members.map((member) => [member.name, handicapOf(member)]);
      this.#fingerprint = digestOf(JSON.stringify(ranking)).toString('base64url', 0, 12);
    }
    return this.#fingerprint;
  }

  /** Returns the owner of a key, or `undefined` if there are no members. */
  ownerOf(key: string): Member | undefined {
    const keyHash = hashOf(textOf(key, 'key'));
    let owner: Member | undefined;
    let highest = Number.NEGATIVE_INFINITY;
    for (const { member, hash, handicap } of this.#hashed) {
      const score = scoreOf(keyHash, hash) - handicap;
      if (score <= highest) continue;
      owner = member;
      highest = score;
    }
    return owner;
  }

  /**
   * Returns the owner of a key, followed by the other members in failover order, up to `replicas`
   * in total (default: all).
   */
  ownersOf(key: string, replicas: number = Number.MAX_SAFE_INTEGER): Member[] {
    const keyHash = hashOf(textOf(key, 'key'));
    return this.#hashed
      .map(({ member, hash, handicap }) => ({ member, score: scoreOf(keyHash, hash) - handicap }))
      .sort((a, b) => b.score - a.score)
      .slice(0, integerOf(replicas, [1, Number.MAX_SAFE_INTEGER], 'replicas'))
      .map(({ member }) => member);
  }
}

interface Candidate<Member> {
  readonly member: Member;
  readonly hash: Hash;
  /** Subtracted from its scores. */
  readonly handicap: number;
}

/** All scores are below this. */
const scoreLimit = 2 ** 53;

// Members with different versions of tserf must agree, so the functions below can never change.

/** The first 64 bits of a SHA-256 digest. */
interface Hash {
  readonly high: number;
  readonly low: number;
}

function hashOf(text: string): Hash {
  const digest = digestOf(text);
  return { high: digest.readUInt32BE(0), low: digest.readUInt32BE(4) };
}

function digestOf(text: string): Buffer {
  // Loaded lazily, because every CLI command imports this module and most don't need `node:crypto`.
  return process.getBuiltinModule('node:crypto').hash('sha256', text, 'buffer');
}

/**
 * Returns a 53-bit score. Mixing two digests instead of hashing each pair keeps a lookup among a
 * thousand members in the microsecond range.
 */
function scoreOf(key: Hash, member: Hash): number {
  return mix(key.high ^ member.high) * 2 ** 21 + (mix(key.low ^ member.low) >>> 11);
}

/** The finalizer of MurmurHash3: each bit of the input affects all bits of the result. */
function mix(value: number): number {
  const first = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2ae35);
  return (second ^ (second >>> 16)) >>> 0;
}
