import { pause } from '@tserf/core/internal';

/** Budget that was not used is kept for this long, so occasional requests never wait. */
const burstMs = 3_000;

/** Gossip has little room, so a larger request for other members takes several turns. */
const turnBytes = 256;

/** The clients with one token get a fifth of the time of the main thread. */
const timeShare = 0.2;

/** Unfinished requests to plugins, for one token. Each may hold a query, also when its client has gone. */
const pluginRequestLimit = 64;

/**
 * Limits the work that the clients with one token, or all without a token, cause together. Above the limit, they wait in turn. The methods
 * reject when `signal` is aborted meanwhile.
 */
export class Budget {
  readonly #byHolder = new Map<string, Record<'local' | 'clusterWide', Turns>>();
  readonly #pluginRequests = new Map<string, number>();

  /** Runs work that does not wait for other members. */
  local<T>(holder: string, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    return this.#turnsOf(holder).local.take(signal, work);
  }

  /** Resolves when a request of `size` bytes may involve other members. */
  async clusterWide(holder: string, signal: AbortSignal, size = 0): Promise<void> {
    for (let paid = 0; paid <= size; paid += turnBytes)
      await this.#turnsOf(holder).clusterWide.take(signal, async () => {});
  }

  /** Runs a request to a plugin, or rejects if the holder has too many. */
  async ofPlugin<T>(holder: string, request: () => Promise<T>): Promise<T> {
    const count = () => this.#pluginRequests.get(holder) ?? 0;
    if (count() >= pluginRequestLimit)
      throw new Error(`More than ${pluginRequestLimit} requests to plugins at once`);
    this.#pluginRequests.set(holder, count() + 1);
    try {
      return await request();
    } finally {
      this.#pluginRequests.set(holder, count() - 1);
    }
  }

  #turnsOf(holder: string) {
    const turns = this.#byHolder.get(holder) ?? {
      local: new Turns(500),
      clusterWide: new Turns(10),
    };
    this.#byHolder.set(holder, turns);
    return turns;
  }
}

/** Runs one piece of work at a time. Each connection has at most one waiting. */
class Turns {
  readonly #leastCostMs: number;
  readonly #waiting = new Set<() => Promise<void>>();
  #nextMs = Number.NEGATIVE_INFINITY;
  #isRunning = false;

  constructor(perSecond: number) {
    this.#leastCostMs = 1_000 / perSecond;
  }

  take<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const abort = () => {
        this.#waiting.delete(turn);
        reject(signal.reason);
      };
      const turn = () => {
        signal.removeEventListener('abort', abort);
        return work().then(resolve, reject);
      };
      signal.addEventListener('abort', abort);
      this.#waiting.add(turn);
      if (!this.#isRunning) void this.#run();
    });
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    for (const turn of this.#waiting) {
      this.#waiting.delete(turn);
      const beganMs = performance.now();
      await turn();
      const nowMs = performance.now();
      const costMs = Math.max(this.#leastCostMs, (nowMs - beganMs) / timeShare);
      // The upper bound is for work that seems long because the process was suspended.
      this.#nextMs = Math.max(this.#nextMs, beganMs - burstMs) + Math.min(costMs, 2 * burstMs);
      if (this.#nextMs > nowMs) await pause(this.#nextMs - nowMs);
    }
    this.#isRunning = false;
  }
}
