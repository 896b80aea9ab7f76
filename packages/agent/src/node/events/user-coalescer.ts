import type { UserEvent } from '@tserf/core';
import type { CoalescePeriods } from './member-coalescer.js';

/**
 * If more than this many bytes are buffered, all events are flushed immediately. No events are
 * lost.
 */
const heldLimitBytes = 16 * 1_024 * 1_024;

/** Fixed overhead charged per event, so that empty events also count toward the limit. */
const eventCostBytes = 1_024;

/**
 * Delay before delivering the first event with a given name, so that events that are replayed to a
 * new member in one batch are coalesced.
 */
const firstMs = 20;

/** Events with the same name that arrive in quick succession. */
interface Burst {
  /** The undelivered events with the highest Lamport time. */
  events: UserEvent[];
  ltime: number;
  /** When the first of these events arrived, or when the previous batch was delivered. */
  sinceMs: number;
  /** When to deliver the events. If no events have arrived by then, the burst is discarded. */
  dueMs: number;
  isFirst: boolean;
}

/**
 * Coalesces user events whose senders allow it. For each name, only the events with the highest
 * Lamport time are delivered. An old event that arrives late in a push/pull does not replace a
 * newer one.
 *
 * Serf holds each event until none has arrived for a second (protocol/serf §18.3). Here, the first
 * event of a name is delivered immediately, and only subsequent ones are held.
 */
export class UserCoalescer {
  readonly #periods: CoalescePeriods;
  readonly #limitBytes: number;
  readonly #superseded: (event: UserEvent) => void;
  readonly #bursts = new Map<string, Burst>();
  #heldBytes = 0;

  /** `superseded` is called for each event that will not be delivered. */
  constructor(
    periods: CoalescePeriods,
    { limitBytes = heldLimitBytes, superseded = (_event: UserEvent): void => {} } = {},
  ) {
    this.#periods = periods;
    this.#limitBytes = limitBytes;
    this.#superseded = superseded;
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
    if (ltime < burst.ltime) {
      this.#superseded(event);
      return burst.dueMs;
    }
    const replaced = ltime > burst.ltime ? burst.events.splice(0) : [];
    this.#heldBytes -= sizeOf(replaced);
    for (const earlier of replaced) this.#superseded(earlier);
    burst.events.push(event);
    burst.ltime = ltime;
    if (!burst.isFirst) {
      const { quietMs, periodMs } = this.#periods;
      burst.dueMs = Math.min(burst.sinceMs + periodMs, nowMs + quietMs);
    }
    // Delete first to move the name to the end of the map, so that events are delivered in arrival
    // order.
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
