/** The messages in flight or queued, either for one host or in total. */
interface Load {
  /** Number of open streams. */
  open: number;
  messages: number;
  bytes: number;
}

/** At the `open` limit, messages are queued. At the other limits, they are rejected. */
const limits = { open: 64, messages: 16_384, bytes: 64 * 1_024 * 1_024 } satisfies Load;

/** The per-host limits are lower, so that one slow receiver can't starve the others. */
const perHostLimits = { open: 16, messages: 8_192, bytes: 32 * 1_024 * 1_024 } satisfies Load;

/** Limits how many user-message streams are open at once, and queues the excess messages. */
export class UserStreamQueue {
  readonly #all: Load = { open: 0, messages: 0, bytes: 0 };
  readonly #byHost = new Map<string, Load>();
  /** Messages that are blocked by a limit, oldest first. */
  readonly #waiting: { readonly hostLoad: Load; readonly start: () => void }[] = [];

  /**
   * Queues a message of `bytes` bytes for `host`. The promise resolves when its stream may be
   * opened, after which the caller must call `release`. Returns undefined if the queue is full.
   */
  acquire(host: string, bytes: number): Promise<void> | undefined {
    const hostLoad = this.#byHost.get(host) ?? { open: 0, messages: 0, bytes: 0 };
    if (!hasRoom(this.#all, limits, bytes) || !hasRoom(hostLoad, perHostLimits, bytes))
      return undefined;
    this.#byHost.set(host, hostLoad);
    for (const load of [this.#all, hostLoad]) {
      load.messages += 1;
      load.bytes += bytes;
    }
    return new Promise<void>((start) => {
      this.#waiting.push({ hostLoad, start });
      this.#startNext();
    });
  }

  /** Frees a message's slot after it has been sent. */
  release(host: string, bytes: number): void {
    const hostLoad = this.#byHost.get(host);
    if (hostLoad === undefined) throw new Error(`no message to ${host} is in flight`);
    for (const load of [this.#all, hostLoad]) {
      load.open -= 1;
      load.messages -= 1;
      load.bytes -= bytes;
    }
    if (hostLoad.messages === 0) this.#byHost.delete(host);
    this.#startNext();
  }

  /** Starts the oldest message whose host is below its stream limit. */
  #startNext(): void {
    if (this.#all.open >= limits.open) return;
    const at = this.#waiting.findIndex(({ hostLoad }) => hostLoad.open < perHostLimits.open);
    const [next] = at === -1 ? [] : this.#waiting.splice(at, 1);
    if (next === undefined) return;
    this.#all.open += 1;
    next.hostLoad.open += 1;
    next.start();
  }
}

function hasRoom({ messages, bytes }: Load, limit: Load, more: number): boolean {
  return messages < limit.messages && bytes + more <= limit.bytes;
}
