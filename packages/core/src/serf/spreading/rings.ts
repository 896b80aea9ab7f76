import type { Member } from '../../swim/member.js';
import { hasMarker } from '../marker.js';

export interface Neighbors {
  /** The members that this node sends new messages to. */
  readonly targets: readonly Member[];
  /** The forwarders that send new messages to this node. */
  readonly feeders: readonly Member[];
}

/** Maximum number of rings. */
const ringLimit = 5;

/** Maximum number of successors that a forwarder sends to on one ring. */
const targetsPerRing = 9;

/**
 * Returns the number of rings for a retransmit limit of `transmits`. The remaining transmissions
 * are reserved for repairs.
 */
export function ringCount(transmits: number): number {
  return Math.min(ringLimit, 1 + Math.floor(transmits / 4));
}

/**
 * Returns a name's position on each ring. This must never change, because members running different
 * versions share the rings.
 */
export function positionsOf(name: string): number[] {
  return Array.from({ length: ringLimit }, (_, ring) => hash(ring, name));
}

/** Returns a name's position on the first ring. */
export function firstPositionOf(name: string): number {
  return hash(0, name);
}

/** This node's neighbors on one ring. Distances are measured clockwise from this node. */
interface Ring {
  /** The nearest forwarder. */
  next: Member | undefined;
  nextDistance: number;
  /** The farthest forwarder, which is the nearest one counterclockwise. */
  feeder: Member | undefined;
  feederDistance: number;
  /** The nearest non-forwarding members, sorted by distance. */
  readonly others: { readonly member: Member; readonly distance: number }[];
}

/**
 * This node's neighbors on a few hash rings. On each ring, it sends to its successors up to and
 * including the first forwarder. As long as the member lists agree, every member is therefore the
 * target of exactly one forwarder per ring.
 */
export class Rings {
  readonly #self: string;
  readonly #origins: readonly number[];
  #rings: readonly Ring[] = [];
  #isOutdated = true;

  constructor(self: string) {
    this.#self = self;
    this.#origins = positionsOf(self);
  }

  /**
   * Whether a `rebuild` is needed, because a neighbor departed or changed or the rings haven't been
   * built yet.
   */
  get isOutdated(): boolean {
    return this.#isOutdated;
  }

  /** Whether some members aren't forwarders. */
  get isMixed(): boolean {
    return this.#rings.some(({ others }) => others.length > 0);
  }

  rebuild(members: readonly Member[]): void {
    this.#rings = this.#origins.map(() => ({
      next: undefined,
      nextDistance: Number.POSITIVE_INFINITY,
      feeder: undefined,
      feederDistance: -1,
      others: [],
    }));
    for (const member of members) this.add(member);
    this.#isOutdated = false;
  }

  add(member: Member): void {
    const { name } = member;
    if (name === this.#self) return;
    const isForwarder = hasMarker(member.meta);
    for (const [index, ring] of this.#rings.entries()) {
      const distance = (hash(index, name) - (this.#origins[index] as number)) >>> 0;
      place(ring, member, isForwarder, distance);
    }
  }

  remove({ name }: Member): void {
    this.#isOutdated ||= this.#rings.some(
      ({ next, feeder, others }) =>
        next?.name === name ||
        feeder?.name === name ||
        others.some(({ member }) => member.name === name),
    );
  }

  /** Returns the neighbors on the first `count` rings, with at most `limit` targets. */
  neighbors(count: number, limit: number): Neighbors {
    const forwarders = new Set<Member>();
    const others = new Set<Member>();
    const feeders = new Set<Member>();
    for (const ring of this.#rings.slice(0, count)) {
      const reached = ring.others.filter(({ distance }) => distance <= ring.nextDistance);
      for (const { member } of reached) others.add(member);
      if (ring.next !== undefined && reached.length < targetsPerRing) forwarders.add(ring.next);
      if (ring.feeder !== undefined) feeders.add(ring.feeder);
    }
    // Forwarders come first, because they pass the message on to other members.
    return { targets: [...forwarders, ...others].slice(0, limit), feeders: [...feeders] };
  }
}

function place(ring: Ring, member: Member, isForwarder: boolean, distance: number): void {
  if (isForwarder) {
    if (distance < ring.nextDistance) {
      ring.next = member;
      ring.nextDistance = distance;
    }
    if (distance > ring.feederDistance) {
      ring.feeder = member;
      ring.feederDistance = distance;
    }
    return;
  }
  const { others } = ring;
  if (others.length === targetsPerRing && distance > (others.at(-1)?.distance ?? 0)) return;
  const at = others.findIndex((other) => other.distance > distance);
  others.splice(at < 0 ? others.length : at, 0, { member, distance });
  if (others.length > targetsPerRing) others.pop();
}

/**
 * FNV-1a over the UTF-16 code units, followed by the MurmurHash3 finalizer to scatter similar
 * names.
 */
function hash(ring: number, name: string): number {
  let value = Math.imul(0x811c9dc5 ^ ring, 0x01000193);
  for (let index = 0; index < name.length; index += 1)
    value = Math.imul(value ^ name.charCodeAt(index), 0x01000193);
  value = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  value = Math.imul(value ^ (value >>> 13), 0xc2b2ae35);
  return (value ^ (value >>> 16)) >>> 0;
}
