import type { Member } from '../../swim/member.js';
import { asksForCrashWatch, hasMarker } from '../marker.js';
import { firstPositionOf } from '../spreading/rings.js';

/** A verdict needs two watchers, so two may crash together with the member that they watch. */
const watchersPerMember = 4;

/**
 * A member's watchers are among this many of its successors, so no member watches more than this
 * many, however the addresses are distributed.
 */
const candidateCount = 8;

interface Place {
  readonly member: Member;
  /** The distance from this node, clockwise. */
  readonly distance: number;
}

/**
 * The live tserf members near this node on the first hash ring. All members derive the same
 * watchers from the same list (protocol/serf §26.2).
 */
export class WatchRing {
  readonly #self: string;
  readonly #origin: number;
  readonly #members: () => readonly Member[];
  /** This node, its nearest successors, and its nearest predecessors, in clockwise order. */
  #places: Place[] = [];
  #isOutdated = true;
  #watched: readonly Member[] | undefined;

  /** `members` returns the live members, including this node. */
  constructor(self: string, members: () => readonly Member[]) {
    this.#self = self;
    this.#origin = firstPositionOf(self);
    this.#members = members;
  }

  /** Called when a member joins or changes. */
  found(member: Member): void {
    if (this.#has(member)) this.invalidate();
    else if (!this.#isOutdated) this.#add(member);
  }

  lost(member: Member): void {
    if (this.#has(member)) this.invalidate();
  }

  /** Makes the next call read the whole member list again. */
  invalidate(): void {
    this.#isOutdated = true;
    this.#watched = undefined;
  }

  /** The members that this node watches. */
  watched(): readonly Member[] {
    this.#watched ??= this.#current()
      .slice(1)
      .slice(-candidateCount)
      .filter(({ name, meta }) => asksForCrashWatch(meta) && this.#isWatcherOf(name));
    return this.#watched;
  }

  /** The successors of one of this node's nearest predecessors, nearest first. */
  candidatesOf(name: string): Member[] {
    const members = this.#current();
    const at = members.findIndex((member) => member.name === name);
    if (at === -1) return [];
    return [...members.slice(at + 1), ...members.slice(0, at)].slice(0, candidateCount);
  }

  /** The first candidate at each address, followed by the others if those are too few. */
  watchersOf(name: string): Member[] {
    const candidates = this.candidatesOf(name);
    const distinct = candidates.filter(
      (member) =>
        member === candidates.find(({ endpoint }) => endpoint.host === member.endpoint.host),
    );
    return [...new Set([...distinct, ...candidates])].slice(0, watchersPerMember);
  }

  #isWatcherOf(name: string): boolean {
    return this.watchersOf(name).some((watcher) => watcher.name === this.#self);
  }

  #has({ name }: Member): boolean {
    return this.#places.some(({ member }) => member.name === name);
  }

  /** Empty if the others don't take this node for a tserf member. */
  #current(): Member[] {
    if (this.#isOutdated) {
      this.#places = [];
      for (const member of this.#members()) this.#add(member);
      this.#isOutdated = false;
    }
    const members = this.#places.map(({ member }) => member);
    return members[0]?.name === this.#self ? members : [];
  }

  #add(member: Member): void {
    const places = this.#places;
    const distance = (firstPositionOf(member.name) - this.#origin) >>> 0;
    const nearer = places.reduce((count, place) => count + Number(place.distance <= distance), 0);
    const at = member.name === this.#self ? 0 : nearer;
    const isFar = at > candidateCount && places.length - at >= candidateCount;
    if (isFar || !hasMarker(member.meta)) return;
    places.splice(at, 0, { member, distance });
    if (places.length > 1 + 2 * candidateCount) places.splice(1 + candidateCount, 1);
    this.#watched = undefined;
  }
}
