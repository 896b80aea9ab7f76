import type { MemberEvent, QueryEvent, SerfMember } from '@tserf/core';
import { handicapOf } from '@tserf/core/internal';
import type { Line } from './line.js';

export type UnkeptEvent = MemberEvent | QueryEvent;

export interface UnkeptRules {
  run(event: UnkeptEvent): Promise<boolean>;
  /** Called for an event that no member handles, for lack of a quorum. */
  ignored(event: UnkeptEvent): void;
  /** Called for an event for which there is no room. */
  dropped(): void;
  /** Called when an event is left to another member. */
  left(): void;
}

interface Arrived {
  readonly event: UnkeptEvent;
  readonly atMs: number;
  readonly done: (isFinished: boolean | Promise<boolean>) => void;
}

/** A member event that another member should handle. */
interface Held {
  readonly event: MemberEvent;
  readonly member: string;
  readonly atMs: number;
}

/** How long member events are held. A member's failure is usually detected within this time. */
const holdMs = 30_000;

/** A member stops handling events when it begins to leave, and the others hear of it within this time. */
const leaveMs = 1_000;

const eventLimit = 1_000;

/**
 * A candidate handles a join if it was there this long before the newcomer. Members see a join at
 * slightly different times, so each expects less of the others than of itself: in between, a join is
 * handled twice, and not left to one that has never seen it.
 */
const seniorityMs = { self: 250, other: 500 };

/**
 * Assigns the member events and queries of a `single` handler. A member event has no ID by which
 * the owner could report it, so a standby holds it for a while, and handles it if the owner turns out
 * to have been gone. A query is never repeated, because the response would be too late.
 */
export class UnkeptEvents {
  readonly #line: Line;
  readonly #rules: UnkeptRules;
  readonly #startedMs: number;
  #members = new Map<string, SerfMember>();
  /** When each live member became one. For this node, that is when it met the first other. */
  #arrivalsMs = new Map<string, number>();
  /** These wait until it is known who has the handler. */
  #undecided: Arrived[] = [];
  #held: Held[] = [];

  constructor(line: Line, rules: UnkeptRules, nowMs: number) {
    this.#line = line;
    this.#rules = rules;
    this.#startedMs = nowMs;
  }

  update(members: readonly SerfMember[], nowMs: number): void {
    const { self } = this.#line;
    const before = this.#arrivalsMs;
    this.#members = new Map(members.map((member) => [member.name, member]));
    const present = members.filter(({ name, status }) =>
      name === self ? members.length > 1 : status === 'alive',
    );
    this.#arrivalsMs = new Map(present.map(({ name }) => [name, before.get(name) ?? nowMs]));
  }

  /** Resolves to whether this node has finished the event. Call `reconcile` next. */
  take(event: UnkeptEvent, nowMs: number): Promise<boolean> {
    return new Promise((done) => {
      if (this.#undecided.length < eventLimit) this.#undecided.push({ event, atMs: nowMs, done });
      else {
        this.#rules.dropped();
        done(false);
      }
    });
  }

  /** Reassigns the recent events of members that are gone or unfit, and assigns the new ones. */
  reconcile(nowMs: number): void {
    const missed: Arrived[] = [];
    this.#held = this.#held.filter(({ event, member, atMs }) => {
      const missedMs = this.#mayHaveMissedMs(member);
      if (missedMs === undefined) return nowMs - atMs < holdMs;
      if (nowMs - atMs < missedMs) missed.push({ event, atMs, done() {} });
      return false;
    });
    this.#undecided.unshift(...missed);
    if (this.#undecided.length === 0 || !this.#isLineKnown(nowMs)) return;
    for (const arrived of this.#undecided.splice(0)) arrived.done(this.#assign(arrived, nowMs));
  }

  #isLineKnown(nowMs: number): boolean {
    const line = this.#line;
    if (line.rank === -1) return false;
    return line.front.every((name) => {
      if (line.standingOf(name) !== 'unknown') return true;
      // Until its failure is detected, such a member is taken for a candidate.
      return line.peer(name, nowMs).silentSinceMs !== undefined;
    });
  }

  #assign({ event, atMs }: Arrived, nowMs: number): boolean | Promise<boolean> {
    const { self, front, view } = this.#line;
    if (!view.hasQuorum) {
      this.#rules.ignored(event);
      return false;
    }
    if (event.type === 'query') {
      if (front[0] === self) return this.#rules.run(event);
      this.#rules.left();
      return false;
    }
    const byHandler = Map.groupBy(event.members, ({ name }) =>
      event.type === 'member-join' ? this.#greeterOf(name, nowMs) : front[0],
    );
    for (const [member, members] of byHandler) {
      if (member === undefined || member === self) continue;
      this.#held.push({ event: { type: event.type, members }, member, atMs });
      this.#held.splice(0, this.#held.length - eventLimit);
      this.#rules.left();
    }
    const members = byHandler.get(self);
    return members !== undefined && this.#rules.run({ type: event.type, members });
  }

  /**
   * Returns the first candidate that has seen a member join. To a newcomer, everybody seems to be
   * joining, which it leaves to the oldest candidate. It is undefined if that is another member.
   */
  #greeterOf(newcomer: string, nowMs: number): string | undefined {
    const { self, front } = this.#line;
    const arrivalMs = (name: string) => this.#arrivalsMs.get(name) ?? nowMs;
    const senior = front.find(
      (name) =>
        arrivalMs(newcomer) - arrivalMs(name) > seniorityMs[name === self ? 'self' : 'other'],
    );
    if (senior !== undefined) return senior;
    const isOlder = (name: string) =>
      name !== self && this.#line.peer(name, nowMs).startedMs < this.#startedMs;
    return front.includes(self) && !front.some(isOlder) ? self : undefined;
  }

  /** For how long a member may have been missing its events. Undefined if it is working. */
  #mayHaveMissedMs(name: string): number | undefined {
    const member = this.#members.get(name);
    if (member === undefined || member.status === 'failed' || handicapOf(member) > 0)
      return this.#line.front[0] === name ? undefined : holdMs;
    if (member.status !== 'alive') return leaveMs;
    return this.#line.standingOf(name) === 'absent' ? leaveMs : undefined;
  }
}
