import { pause } from '@tserf/core/internal';

/** Unused budget accumulates for up to this long, so occasional requests never wait. */
const burstMs = 3_000;

/** Gossip bandwidth is scarce, so a cluster-wide request costs one turn per this many bytes. */
const turnBytes = 256;

/** Share of the main thread's time that the clients of one token may use. */
const timeShare = 0.2;

/**
 * Maximum number of in-flight plugin requests per token. Each request may keep a query open even
 * after its client disconnects.
 */
const pluginRequestLimit = 64;

/**
 * Rate-limits work per token; anonymous clients share one budget. Requests over the limit are
 * queued. The methods reject if `signal` is aborted while they wait.
 */
export class TokenBudget {
  readonly #byHolder = new Map<string, Record<'local' | 'clusterWide', Turns>>();
  readonly #pluginRequests = new Map<string, number>();

  /** Runs work that does not wait for other members. */
  local<T>(holder: string, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    return this.#turnsOf(holder).local.take(signal, work);
  }

  /** Waits until the rate limit allows a request of `size` bytes that involves other members. */
  async clusterWide(holder: string, signal: AbortSignal, size = 0): Promise<void> {
    for (let paid = 0; paid <= size; paid += turnBytes)
      await this.#turnsOf(holder).clusterWide.take(signal, async () => {});
  }

  /** Runs a plugin request, or rejects if the holder has too many in flight. */
  async ofPlugin<T>(holder: string, request: () => Promise<T>): Promise<T> {
    const count = () => this.#pluginRequests.get(holder) ?? 0;
    if (count() >= pluginRequestLimit)
      throw new Error(`More than ${pluginRequestLimit} concurrent plugin requests`);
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

/**
 * A rate-limited queue that runs one task at a time. Each connection has at most one task waiting.
 */
class Turns {
  readonly #minCostMs: number;
  readonly #waiting = new Set<() => Promise<void>>();
  #nextMs = Number.NEGATIVE_INFINITY;
  #isRunning = false;

  constructor(perSecond: number) {
    this.#minCostMs = 1_000 / perSecond;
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
      const startedMs = performance.now();
      await turn();
      const nowMs = performance.now();
      const costMs = Math.max(this.#minCostMs, (nowMs - startedMs) / timeShare);
      // Cap the cost, because a task can appear slow if the process was suspended.
      this.#nextMs = Math.max(this.#nextMs, startedMs - burstMs) + Math.min(costMs, 2 * burstMs);
      if (this.#nextMs > nowMs) await pause(this.#nextMs - nowMs);
    }
    this.#isRunning = false;
  }
}
