import type { UserEvent } from '@tserf/core';
import type { CoalescePeriods } from './member-coalescer.js';

/** When more is held, all events are due at once. None is lost. */
const heldLimitBytes = 16 * 1_024 * 1_024;

/** Counted for each event in addition to its name and payload, so that empty events are limited too. */
const eventCostBytes = 1_024;

/** How long the first event of a name waits. Events that are replayed to a new member arrive together, and count as one. */
const firstMs = 20;

/** The events of one name that arrive close together. */
interface Burst {
  /** The events with the highest Lamport time that were not delivered yet. */
  events: UserEvent[];
  ltime: number;
  /** When the first of these events arrived, or the last ones were delivered. */
  sinceMs: number;
  /** Then the events are delivered. Without any, the burst is over. */
  dueMs: number;
  isFirst: boolean;
}

/**
 * Coalesces user events whose senders allow it: of each name, only the events with the highest Lamport time are delivered.
 * An old event that arrives late with a push/pull does not replace a newer one.
 *
 * Serf holds each event until none has arrived for a second (protocol/serf §18.3). Here the first event of a name is
 * delivered at once, and only those that follow it are held.
 */
export class UserCoalescer {
  readonly #periods: CoalescePeriods;
  readonly #limitBytes: number;
  readonly #bursts = new Map<string, Burst>();
  #heldBytes = 0;

  constructor(periods: CoalescePeriods, limitBytes = heldLimitBytes) {
    this.#periods = periods;
    this.#limitBytes = limitBytes;
  }

  /** Returns when `flush` must be called for this event. */
  add(event: UserEvent, nowMs: number): number {
    const { name, ltime } = event;
    const burst: Burst = this.#bursts.get(name) ?? {
      events: [],
      ltime,
      sinceMs: nowMs,
      dueMs: nowMs + firstMs,
      isFirst: true,
    };
    if (ltime < burst.ltime) return burst.dueMs;
    if (ltime > burst.ltime) this.#heldBytes -= sizeOf(burst.events.splice(0));
    burst.events.push(event);
    burst.ltime = ltime;
    if (!burst.isFirst) {
      const { quietMs, periodMs } = this.#periods;
      burst.dueMs = Math.min(burst.sinceMs + periodMs, nowMs + quietMs);
    }
    // Deleted first, so that the name moves to the end: events are delivered in the order of arrival.
    this.#bursts.delete(name);
    this.#bursts.set(name, burst);
    this.#heldBytes += sizeOf([event]);
    return this.#isFull ? -Infinity : burst.dueMs;
  }

  get #isFull(): boolean {
    return this.#heldBytes + this.#bursts.size * eventCostBytes > this.#limitBytes;
  }

  /** When `flush` must be called next. */
  get dueMs(): number {
    let dueMs = Infinity;
    for (const burst of this.#bursts.values()) dueMs = Math.min(dueMs, burst.dueMs);
    return dueMs;
  }

  /** Returns the events that are due, in the order of arrival. */
  flush(nowMs: number): UserEvent[] {
    const isFull = this.#isFull;
    const delivered: UserEvent[] = [];
    for (const [name, burst] of this.#bursts) {
      if (!isFull && burst.dueMs > nowMs) continue;
      if (isFull || burst.events.length === 0) this.#bursts.delete(name);
      for (const event of burst.events) delivered.push(event);
      const dueMs = nowMs + this.#periods.quietMs;
      Object.assign(burst, { events: [], sinceMs: nowMs, dueMs, isFirst: false });
    }
    this.#heldBytes -= sizeOf(delivered);
    return delivered;
  }
}

function sizeOf(events: readonly UserEvent[]): number {
  let size = 0;
  for (const { name, payload } of events)
    size += eventCostBytes + name.length + (payload?.length ?? 0);
  return size;
}
