import type { ClusterEvent } from '@tserf/core';
import { after } from '@tserf/core/internal';
import { type EventPattern, matchesEvent } from '../node/events/event-pattern.js';
import type { HandlerQueue } from './handler-queue.js';

/** One element of `event_handlers`. Elements with the same script share its queue. */
export interface OrderedHandler {
  readonly pattern: EventPattern;
  readonly script: string;
  readonly queue: HandlerQueue;
}

/** The outcome of one handler for one event. */
export interface Handled {
  readonly queue: HandlerQueue;
  /** False when the event was dropped or interrupted. */
  readonly isFinished: boolean;
  /** Why a handler with `signed: true` rejected the event. */
  readonly refusal?: string;
}

interface WaitingEvent {
  readonly event: ClusterEvent;
  readonly done: (handled: readonly Handled[]) => void;
}

/** How long an event may hold up the next one. Most scripts finish sooner. */
const defaultPatienceMs = 5_000;

/** Maximum number of waiting events. For comparison, Serf buffers about 2,000. */
export const waitingLimit = 16_384;

/**
 * Runs handlers in Serf's order (protocol/agent §15.2): one event at a time, with its handlers
 * running sequentially in the configured order.
 *
 * In Serf, one hung script blocks all others. Here, the next event starts after `patienceMs`. An
 * event that reaches a busy script waits for it, and the following event starts in the meantime. A
 * script that is merely slow therefore still sees each event before the scripts listed after it.
 * Once a script is considered hung, events stop waiting for it, and it works through its backlog
 * later. A script never runs concurrently with itself.
 */
export class OrderedHandlers {
  /** Changes take effect with the next event. */
  handlers: readonly OrderedHandler[] = [];
  readonly #patienceMs: number;
  readonly #events: WaitingEvent[] = [];
  #isBusy = false;

  constructor(patienceMs = defaultPatienceMs) {
    this.#patienceMs = patienceMs;
  }

  /** Resolves when all handlers of the event have finished with it. */
  async take(event: ClusterEvent): Promise<readonly Handled[]> {
    if (this.handlers.length === 0) return [];
    if (this.#events.length >= waitingLimit) {
      for (const { queue } of this.#handlersOf(event)) queue.drop('full');
      return [];
    }
    return new Promise((done) => {
      this.#events.push({ event, done });
      if (!this.#isBusy) void this.#handleAll();
    });
  }

  /** Counts the events for this queue that have not been dispatched yet. */
  waitingFor(queue: HandlerQueue): number {
    const isFor = ({ event }: WaitingEvent) =>
      this.#handlersOf(event).some((handler) => handler.queue === queue);
    return this.#events.filter(isFor).length;
  }

  #handlersOf(event: ClusterEvent): OrderedHandler[] {
    return this.handlers.filter(({ pattern }) => matchesEvent(pattern, event));
  }

  async #handleAll(): Promise<void> {
    this.#isBusy = true;
    for (let next = this.#events.shift(); next !== undefined; next = this.#events.shift()) {
      const { event, done } = next;
      const handlers = this.#handlersOf(event);
      await new Promise<void>((startNext) => {
        void this.#handle(event, handlers, startNext).then(done);
      });
    }
    this.#isBusy = false;
  }

  async #handle(
    event: ClusterEvent,
    handlers: readonly OrderedHandler[],
    startNext: () => void,
  ): Promise<readonly Handled[]> {
    const handled: Handled[] = [];
    for (const { queue } of handlers) {
      const { running, isHung } = queue.state;
      if (running > 0 && !isHung) startNext();
      const patience = after(this.#patienceMs, startNext);
      handled.push({ queue, isFinished: await queue.add(event) });
      patience.cancel();
    }
    startNext();
    return handled;
  }
}
