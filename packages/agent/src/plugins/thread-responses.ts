import type { Payload } from '@tserf/core';
import { abortable, after, isStream, ResponseStream, timeoutReason } from '@tserf/core/internal';
import type { PluginResponders, RequestData } from './plugin-responders.js';

/** Maximum number of remembered cancellations that have overtaken their request, or come too late. */
const earlyLimit = 1_000;

interface Response {
  readonly caller: AbortController;
  stream?: ResponseStream<Payload>;
}

/** The requests that a plugin's thread is responding to, by the IDs of their tasks. */
export class ThreadResponses {
  readonly #responders: PluginResponders;
  readonly #responses = new Map<number, Response>();
  readonly #canceled = new Set<number>();

  constructor(responders: PluginResponders) {
    this.#responders = responders;
  }

  /**
   * Rejects as soon as the caller stops waiting, because the pool counts a task until it is over.
   * A stream is kept for `next`.
   */
  async respond(
    id: number,
    request: RequestData,
    limit: AbortSignal,
  ): Promise<{ readonly payload: Payload } | 'stream'> {
    if (this.#canceled.delete(id)) throw new Error('the request was canceled');
    const response: Response = { caller: new AbortController() };
    const { signal } = response.caller;
    this.#responses.set(id, response);
    // The agent's thread may be blocked, and then can't say so.
    const timer = after(request.deadline - Date.now(), () =>
      response.caller.abort(timeoutReason()),
    );
    const run = async () => {
      const result = await this.#responders.respond({ ...request, signal }, limit);
      if (!isStream(result)) return { payload: result };
      const stream = new ResponseStream(result);
      if (signal.aborted) await stream.close();
      else response.stream = stream;
      return 'stream' as const;
    };
    try {
      return await abortable(signal, run);
    } finally {
      timer.cancel();
      if (response.stream === undefined) this.#responses.delete(id);
    }
  }

  async next(id: number): Promise<IteratorResult<Payload>> {
    const stream = this.#responses.get(id)?.stream;
    if (stream === undefined) throw new Error('the request was canceled');
    const next = await stream.next();
    if (next.done) this.#responses.delete(id);
    return next;
  }

  /** Rejects if the cleanup of a stream fails. */
  async cancel(id: number, isExpired: boolean): Promise<void> {
    const response = this.#responses.get(id);
    this.#responses.delete(id);
    if (response === undefined) {
      if (this.#canceled.size === earlyLimit) this.#canceled.clear();
      this.#canceled.add(id);
    }
    response?.caller.abort(isExpired ? timeoutReason() : undefined);
    await response?.stream?.close();
  }
}
