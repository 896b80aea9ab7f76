import type { Steps } from '../wire/steps.js';

/** Maximum number of jobs waiting behind the running one. */
const waitingLimit = 8;

/** Runs jobs serially, yielding to packets and timers after each step. */
export class StepQueue {
  readonly #pause: () => void;
  readonly #jobs: Steps<void>[] = [];

  /** `pause` must schedule a timer that calls `next`. */
  constructor(pause: () => void) {
    this.#pause = pause;
  }

  /**
   * Queues a job, and starts it immediately if the queue was empty. Returns false if the queue is
   * full.
   */
  add(job: Steps<void>): boolean {
    if (this.#jobs.length > waitingLimit) return false;
    this.#jobs.push(job);
    if (this.#jobs.length === 1) this.next();
    return true;
  }

  /** Runs the next step. */
  next(): void {
    if (this.#jobs[0]?.next().done) this.#jobs.shift();
    if (this.#jobs.length > 0) this.#pause();
  }
}
