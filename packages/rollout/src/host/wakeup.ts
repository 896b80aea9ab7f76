import { orTimeout, type RolloutHost } from './host.js';

/**
 * Lets a single loop sleep until something changes. If `notify` is called while the loop is awake,
 * its next sleep returns immediately.
 */
export class Wakeup {
  readonly #host: RolloutHost;
  #isNotified = false;
  #wake: (() => void) | undefined;

  constructor(host: RolloutHost) {
    this.#host = host;
  }

  notify(): void {
    this.#isNotified = true;
    this.#wake?.();
  }

  /** Resolves after a notification, or after `ms` at the latest. */
  async sleep(ms: number): Promise<void> {
    if (!this.#isNotified) {
      const notified = new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      await orTimeout(this.#host, ms, notified);
    }
    this.#isNotified = false;
  }
}
