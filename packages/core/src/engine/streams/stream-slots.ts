export interface SlotLimits {
  readonly total: number;
  /** A lower limit for each host keeps one slow receiver from starving the others. */
  readonly perHost: number;
}

/** Limits how many outbound streams are open at once. The others wait for their turn. */
export class StreamSlots {
  readonly #limits: SlotLimits;
  readonly #openByHost = new Map<string, number>();
  /** Oldest first. */
  readonly #waiting: { readonly host: string; readonly start: () => void }[] = [];
  #open = 0;

  constructor(limits: SlotLimits) {
    this.#limits = limits;
  }

  get hasWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  /** Calls `use` as soon as a stream to `host` may be opened. */
  async run<T>(host: string, use: () => Promise<T>): Promise<T> {
    await new Promise<void>((start) => {
      this.#waiting.push({ host, start });
      this.#startNext();
    });
    try {
      return await use();
    } finally {
      this.#count(host, -1);
      this.#startNext();
    }
  }

  /** Starts the oldest stream whose host is below its limit. */
  #startNext(): void {
    const { total, perHost } = this.#limits;
    if (this.#open >= total) return;
    const at = this.#waiting.findIndex(({ host }) => (this.#openByHost.get(host) ?? 0) < perHost);
    const [next] = at === -1 ? [] : this.#waiting.splice(at, 1);
    if (next === undefined) return;
    this.#count(next.host, 1);
    next.start();
  }

  #count(host: string, change: 1 | -1): void {
    const open = (this.#openByHost.get(host) ?? 0) + change;
    if (open === 0) this.#openByHost.delete(host);
    else this.#openByHost.set(host, open);
    this.#open += change;
  }
}
