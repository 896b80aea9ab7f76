import type { ClusterEvent, UserEvent } from '@tserf/core';
import { after, type Timer } from '@tserf/core/internal';
import { type CoalescePeriods, MemberCoalescer } from './member-coalescer.js';
import { UserCoalescer } from './user-coalescer.js';

export type EventListener = (event: ClusterEvent) => void;

interface Subscriber {
  readonly listener: EventListener;
  readonly onHeld: ((event: UserEvent) => void) | undefined;
}

/**
 * Serf's coalescing periods (protocol/serf §18.1). They ensure that when a whole rack restarts,
 * handlers see a few events instead of hundreds.
 */
const periods: CoalescePeriods = { quietMs: 1_000, periodMs: 3_000 };

/**
 * Delivers cluster events to all subscribers (protocol/agent §14). Member events, and user events
 * that allow it, are coalesced first. Queries and other user events are delivered immediately, so
 * they may overtake coalesced ones. Subscribers must not block, and should queue any slow work.
 */
export class EventLoop {
  readonly #members = new MemberCoalescer(periods);
  readonly #users: UserCoalescer;
  readonly #subscribers = new Set<Subscriber>();
  #flush: Timer | undefined;
  #flushMs = Infinity;

  /** `superseded` is called for each user event that a later one has replaced. */
  constructor({ superseded }: { readonly superseded?: (event: UserEvent) => void } = {}) {
    this.#users = new UserCoalescer(periods, { ...(superseded && { superseded }) });
  }

  /** `onHeld` is called at once for each user event that `listener` gets later, or never. */
  subscribe(listener: EventListener, onHeld?: (event: UserEvent) => void): () => void {
    const subscriber = { listener, onHeld };
    this.#subscribers.add(subscriber);
    return () => void this.#subscribers.delete(subscriber);
  }

  take(event: ClusterEvent): void {
    const nowMs = performance.now();
    if ('members' in event) {
      this.#members.add(event, nowMs);
      this.#flushAt(this.#members.dueMs);
    } else if (event.type === 'user' && event.coalesce) {
      for (const { onHeld } of this.#subscribers) onHeld?.(event);
      this.#flushAt(this.#users.add(event, nowMs));
    } else {
      this.#deliver(event);
    }
  }

  /** Drops pending events, as Serf does on shutdown. */
  stop(): void {
    this.#flush?.cancel();
    this.#subscribers.clear();
  }

  #deliver(event: ClusterEvent): void {
    for (const { listener } of this.#subscribers) listener(event);
  }

  #flushAt(dueMs: number): void {
    // Letting the timer fire early is cheaper than rescheduling it for each event.
    if (dueMs >= this.#flushMs) return;
    this.#flush?.cancel();
    this.#flushMs = dueMs;
    const waitMs = dueMs - performance.now();
    if (waitMs <= 0) this.#flushDue();
    else this.#flush = after(waitMs, () => this.#flushDue());
  }

  #flushDue(): void {
    const nowMs = performance.now();
    this.#flushMs = Infinity;
    const members = this.#members.dueMs <= nowMs ? this.#members.flush() : [];
    for (const event of [...members, ...this.#users.flush(nowMs)]) this.#deliver(event);
    this.#flushAt(Math.min(this.#members.dueMs, this.#users.dueMs));
  }
}
