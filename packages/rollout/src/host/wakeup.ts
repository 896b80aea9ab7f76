import { orTimeout, type RolloutHost } from './host.js';

/** Lets one loop sleep until something has changed. A `notify` while the loop is awake ends its next sleep at once. */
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
