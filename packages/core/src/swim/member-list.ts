import type { Endpoint } from '../wire/endpoint.js';
import { CopyOnWriteMap } from './copy-on-write-map.js';
import type { Member } from './member.js';
import { type Random, randomIndex, shuffle, swap } from './random.js';

const noNames: readonly string[] = Object.freeze([]);

/** Whether a member is alive or suspect. */
export function isPresent(member: Member): boolean {
  return member.state === 'alive' || member.state === 'suspect';
}

/**
 * All known members, in the order in which this node probes them (protocol/membership §1, §12).
 * Indexes by name and by endpoint avoid a search for each packet.
 */
export class MemberList {
  readonly #random: Random;
  #members: Member[] = [];
  #byName = new CopyOnWriteMap<string, Member>();
  #namesAt = new CopyOnWriteMap<string, readonly string[]>();
  /** The names of the members that are not present. */
  #gone = new Set<string>();

  constructor(random: Random) {
    this.#random = random;
  }

  /** The members in probe order. Only this class may modify the list. */
  get all(): readonly Member[] {
    return this.#members;
  }

  /**
   * The total number of members, including those that died or left. This is the `n` in the scaling
   * formulas.
   */
  get length(): number {
    return this.#members.length;
  }

  get presentCount(): number {
    return this.#members.length - this.#gone.size;
  }

  /** The members that died or left. */
  get gone(): readonly Member[] {
    return Array.from(this.#gone, (name) => this.#byName.get(name) as Member);
  }

  get(name: string): Member | undefined {
    return this.#byName.get(name);
  }

  /** The members at an endpoint, in any state. More than one indicates a configuration error. */
  at(endpoint: Endpoint): readonly Member[] {
    const names = this.#namesAt.get(keyOf(endpoint)) ?? noNames;
    return names.map((name) => this.#byName.get(name) as Member);
  }

  /**
   * Adds a member at a random position, so that its first probe is expected after half a cycle
   * (SWIM §4.3).
   */
  add(member: Member): void {
    this.#members.push(member);
    swap(this.#members, this.#members.length - 1, randomIndex(this.#members.length, this.#random));
    this.#byName.set(member.name, member);
    this.#index(member);
    if (!isPresent(member)) this.#gone.add(member.name);
  }

  /** Replaces the data of a member. Its name stays the same. */
  update(before: Member, member: Member): void {
    this.#members[this.#members.indexOf(before)] = member;
    this.#byName.set(member.name, member);
    if (isPresent(member)) this.#gone.delete(member.name);
    else this.#gone.add(member.name);
    if (before.endpoint === member.endpoint) return;
    this.#unindex(before);
    this.#index(member);
  }

  /**
   * Removes the members for which `isExpired` is true and shuffles the rest. Those for which
   * `isLast` is true are moved to the end.
   */
  reset(isExpired: (member: Member) => boolean, isLast: (member: Member) => boolean): void {
    let kept = 0;
    for (const member of this.#members) {
      if (isExpired(member)) {
        this.#byName.delete(member.name);
        this.#unindex(member);
        this.#gone.delete(member.name);
      } else {
        this.#members[kept] = member;
        kept += 1;
      }
    }
    this.#members.length = kept;
    shuffle(this.#members, this.#random);
    this.#members.sort((one, other) => Number(isLast(one)) - Number(isLast(other)));
  }

  /** Adopts the members of another list, sharing their memory copy-on-write. */
  adopt(other: MemberList): void {
    this.#members = [...other.#members];
    shuffle(this.#members, this.#random);
    this.#byName = other.#byName.copy();
    this.#namesAt = other.#namesAt.copy();
    this.#gone = new Set(other.#gone);
  }

  #index({ name, endpoint }: Member): void {
    const key = keyOf(endpoint);
    this.#namesAt.set(key, [...(this.#namesAt.get(key) ?? noNames), name]);
  }

  #unindex({ name, endpoint }: Member): void {
    const key = keyOf(endpoint);
    const others = (this.#namesAt.get(key) ?? noNames).filter((other) => other !== name);
    if (others.length > 0) this.#namesAt.set(key, others);
    else this.#namesAt.delete(key);
  }
}

function keyOf({ host, port }: Endpoint): string {
  return `${host} ${port}`;
}
