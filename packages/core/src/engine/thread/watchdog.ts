const tickMs = 5_000;

/** Ticks are counted instead of time, so that a suspended machine doesn't wake up as hung. */
const hungTicks = 4;

export interface WatchdogHost {
  ping(): void;
  setHung(isHung: boolean): void;
}

/** Notices from the engine's thread that the application's thread has stopped running. */
export class Watchdog {
  readonly #host: WatchdogHost;
  readonly #timer = setInterval(() => this.#tick(), tickMs);
  #ticksSincePong = 0;

  constructor(host: WatchdogHost) {
    this.#host = host;
  }

  pong(): void {
    if (this.#ticksSincePong >= hungTicks) this.#host.setHung(false);
    this.#ticksSincePong = 0;
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #tick(): void {
    this.#ticksSincePong += 1;
    if (this.#ticksSincePong === 1) this.#host.ping();
    if (this.#ticksSincePong === hungTicks) this.#host.setHung(true);
  }
}
