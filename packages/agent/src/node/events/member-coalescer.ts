import { isDeepStrictEqual } from 'node:util';
import type { MemberEvent, MemberEventType, SerfMember } from '@tserf/core';
import { downServices } from '../tags/down-tag.js';
import { drainTag } from '../tags/drain-tag.js';
import { portsTag } from '../tags/ports-tag.js';

/** Events are held until none has arrived for `quietMs`, but never longer than `periodMs`. */
export interface CoalescePeriods {
  readonly quietMs: number;
  readonly periodMs: number;
}

/** Shorter delay for changes that load balancers are waiting for. */
const urgentMs = 100;

/**
 * Coalesces member events into one event per type, containing every member whose latest change has
 * that type (protocol/serf §18.2). A member that ends up in its previous state, such as one that
 * failed and recovered, is omitted.
 *
 * This differs from Serf in four ways:
 * - An update is delivered once, not again with every later flush.
 * - A join followed by an update stays a join, with the newest tags.
 * - A member that left and returned with different tags or a different address is delivered as an
 *   update. Serf delivers nothing.
 * - A `drain` tag change or a service recovery flushes early, because rollouts rely on load
 *   balancers reacting promptly.
 *
 * It keeps one entry per member until that member is reaped.
 */
export class MemberCoalescer {
  readonly #periods: CoalescePeriods;
  #firstMs = Infinity;
  #lastMs = Infinity;
  #urgentDueMs = Infinity;
  readonly #latest = new Map<string, Change>();
  readonly #delivered = new Map<string, Change>();

  constructor(periods: CoalescePeriods) {
    this.#periods = periods;
  }

  add(event: MemberEvent, nowMs: number): void {
    this.#firstMs = Math.min(this.#firstMs, nowMs);
    this.#lastMs = nowMs;
    for (const member of event.members) {
      const before = this.#latest.get(member.name);
      const previous = (before ?? this.#delivered.get(member.name))?.member;
      if (previous !== undefined && isUrgent(previous, member))
        this.#urgentDueMs = Math.min(this.#urgentDueMs, nowMs + urgentMs);
      const isJoin = before?.type === 'member-join' && event.type === 'member-update';
      this.#latest.set(member.name, { type: isJoin ? 'member-join' : event.type, member });
    }
  }

  /** When `flush` must be called. */
  get dueMs(): number {
    const { periodMs, quietMs } = this.#periods;
    return Math.min(this.#firstMs + periodMs, this.#lastMs + quietMs, this.#urgentDueMs);
  }

  /** Returns the coalesced events. Types and members are in the order of their first change. */
  flush(): MemberEvent[] {
    const byType = new Map<MemberEventType, SerfMember[]>();
    for (const [name, { type: latest, member }] of this.#latest) {
      const before = this.#delivered.get(name);
      const wasAlive = before?.type === 'member-join' || before?.type === 'member-update';
      const isUpdate = latest === 'member-join' && wasAlive && hasChanged(before.member, member);
      const type = isUpdate ? 'member-update' : latest;
      if (type === before?.type && type !== 'member-update') continue;
      if (type === 'member-reap') this.#delivered.delete(name);
      else this.#delivered.set(name, { type, member });
      const members = byType.get(type);
      if (members === undefined) byType.set(type, [member]);
      else members.push(member);
    }
    this.#latest.clear();
    this.#firstMs = Infinity;
    this.#lastMs = Infinity;
    this.#urgentDueMs = Infinity;
    return [...byType].map(([type, members]) => ({ type, members }));
  }
}

interface Change {
  readonly type: MemberEventType;
  readonly member: SerfMember;
}

function isUrgent(before: SerfMember, after: SerfMember): boolean {
  if ([drainTag, portsTag].some((tag) => before.tags[tag] !== after.tags[tag])) return true;
  const stillDown = downServices(after.tags);
  return downServices(before.tags).some((service) => !stillDown.includes(service));
}

/**
 * Whether the member's tags or address have changed, which would make a member list out of date.
 */
function hasChanged(before: SerfMember, after: SerfMember): boolean {
  return (
    !isDeepStrictEqual({ ...before.tags }, { ...after.tags }) ||
    before.address !== after.address ||
    before.port !== after.port
  );
}
