import type { ThreadState } from '../../serf/input.js';

/** The longest time between pings, and so the longest that a verdict is late. */
const longestTickMs = 1_000;

const hungMs = 15_000;

export interface WatchdogHost {
  ping(): void;
  changed(state: ThreadState): void;
}

/** Notices from the engine's thread that the application's thread has stopped running. */
export class Watchdog {
  readonly #host: WatchdogHost;
  readonly #limitMs: number;
  readonly #tickMs: number;
  readonly #timer: NodeJS.Timeout;
  /**
   * How long the last ping has gone unanswered, if it has. It adds up ticks instead of reading the
   * clock, so that a suspended machine doesn't wake up as blocked.
   */
  #waitedMs: number | undefined;
  #state: ThreadState = 'running';

  constructor(limitMs: number, host: WatchdogHost) {
    this.#host = host;
    this.#limitMs = limitMs;
    this.#tickMs = Math.min(longestTickMs, Math.ceil(limitMs / 5));
    this.#timer = setInterval(() => this.#tick(), this.#tickMs);
  }

  pong(): void {
    this.#waitedMs = undefined;
    this.#enter('running');
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #tick(): void {
    if (this.#waitedMs === undefined) {
      this.#waitedMs = 0;
      this.#host.ping();
      return;
    }
    this.#waitedMs += this.#tickMs;
    if (this.#waitedMs >= this.#limitMs) this.#enter(this.#waitedMs >= hungMs ? 'hung' : 'blocked');
  }

  #enter(state: ThreadState): void {
    if (state === this.#state) return;
    this.#state = state;
    this.#host.changed(state);
  }
}
