import { pause } from '@tserf/core/internal';

/** What clients that may only read can ask for on one connection. */
export const readerLimits = { requestBytes: 8 * 1_024, streams: 4, queryMs: 60_000 } as const;

/** Budget that was not used is kept for this long, so occasional requests never wait. */
const burstMs = 3_000;

/** Gossip has little room, so a larger request for other members takes several turns. */
const turnBytes = 256;

/** Readers get a fifth of the time of the main thread. */
const timeShare = 0.2;

/** Limits the work that the readers with one token, or all without a token, cause together. Above the limit, they wait in turn. */
export class ReaderBudget {
  readonly #local = new Turns(500);
  readonly #clusterWide = new Turns(10);

  /** Runs the work for a request of `size` bytes when it is its turn. Rejects when `signal` is aborted before. */
  async spend<T>(
    { command, size }: { readonly command: string; readonly size: number },
    signal: AbortSignal,
    work: () => Promise<T>,
  ): Promise<T> {
    if (command !== 'query' && command !== 'handler-request') return this.#local.take(signal, work);
    // These wait for other members, which must not delay the next request.
    for (let paid = 0; paid <= size; paid += turnBytes)
      await this.#clusterWide.take(signal, async () => {});
    return work();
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
