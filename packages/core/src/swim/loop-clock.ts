import type { SwimState } from './state.js';

/**
 * Schedules a periodic loop. The phase is random, so that members that start together don't act in
 * lockstep (protocol/membership §2). An interval of 0 disables the loop.
 */
export class LoopClock {
  readonly #state: SwimState;
  readonly #timer: 'probeTick' | 'gossipTick';
  readonly #intervalMs: number;
  #dueMs = Number.POSITIVE_INFINITY;

  constructor(state: SwimState, timer: 'probeTick' | 'gossipTick', intervalMs: number) {
    this.#state = state;
    this.#timer = timer;
    this.#intervalMs = intervalMs;
  }

  /** The due time of the next tick, or of the one currently being handled. */
  get dueMs(): number {
    return this.#dueMs;
  }

  start(): void {
    if (this.#intervalMs <= 0) return;
    this.#scheduleAt(this.#state.nowMs + this.#intervalMs * this.#state.random());
  }

  /** Schedules the next tick. Ticks that were missed are skipped. */
  advance(): void {
    const passed = Math.floor((this.#state.nowMs - this.#dueMs) / this.#intervalMs);
    this.#scheduleAt(this.#dueMs + this.#intervalMs * (Math.max(0, passed) + 1));
  }

  #scheduleAt(atMs: number): void {
    this.#dueMs = atMs;
    this.#state.schedule({ type: this.#timer }, atMs);
  }
}
