import type { IncomingRequest } from '@tserf/core';
import { abortable, failureOf, isTimeout, RequestRefusal, withSignal } from '@tserf/core/internal';
import type { QueryTarget } from '../plugins/answer-query.js';
import {
  type CallShape,
  failure,
  type IncomingCall,
  isExpired,
  isUnsignedWrite,
  type Outcome,
} from '../plugins/calls.js';
import type { PluginResponse } from '../plugins/plugin-responders.js';
import type { PluginRunner } from '../plugins/plugin-runner.js';
import { reasonOf } from '../system/reason-of.js';
import type { HandlerConfig } from './handler-config.js';
import type { HandlerQueue } from './handler-queue.js';

/** Maximum number of concurrent calls per declared query, or per responder and sender. */
const runningLimit = 32;

/** The running and waiting calls for one declared query or responder. */
interface Lane {
  running: number;
  readonly waiting: (() => void)[];
}

type Options = Pick<HandlerConfig, 'queueLimit' | 'timeoutMs' | 'signed'>;

/**
 * Runs one plugin's declared queries and responders. They run independently of the plugin's event
 * queue, and a slow query doesn't delay queries with other names. The entry's `queue` setting
 * limits the total backlog, and calls that expire while queued are dropped. Calls are never
 * retried, because a signed command is valid only once.
 */
export class QueryQueue implements QueryTarget {
  readonly #plugin: PluginRunner;
  readonly #counters: Pick<HandlerQueue, 'drop' | 'countQuery'>;
  readonly #options: Options;
  readonly #lanes = new Map<string, Lane>();
  #waiting = 0;

  constructor(
    plugin: PluginRunner,
    counters: Pick<HandlerQueue, 'drop' | 'countQuery'>,
    options: Options,
  ) {
    this.#plugin = plugin;
    this.#counters = counters;
    this.#options = options;
  }

  get protocol() {
    return this.#plugin.shape.protocol;
  }

  async answer(call: IncomingCall, declared: CallShape): Promise<Outcome> {
    // Configuration validation rejects this combination, but an embedding application can bypass
    // it.
    if (this.#options.signed && isUnsignedWrite(declared))
      return failure('REFUSED', "the handler has 'signed: true', but this query cannot be signed");
    const outcome = await this.#inLane(`query ${call.name}`, call, () => this.#run(call, declared));
    if (outcome === 'full') return failure('BUSY', 'too many queries are waiting for the plugin');
    if (outcome === 'expired')
      return failure('BUSY', 'the query expired while waiting for the plugin');
    return outcome;
  }

  /**
   * Runs the plugin's responder for a member's request. Rejects with the responder's error, or with
   * a `RequestRefusal`.
   */
  async respond(request: IncomingRequest): Promise<PluginResponse> {
    if (this.#options.signed)
      throw new RequestRefusal(
        'REFUSED',
        "the handler has 'signed: true', but a request cannot be signed",
      );
    const result = await this.#inLane(
      `request ${request.name} ${request.from}`,
      request,
      async () => {
        request.signal.throwIfAborted();
        const response = this.#respond(request);
        // A responder that never finishes gives up its slot when its caller stops waiting.
        await abortable(request.signal, () => response).catch(() => undefined);
        return { response };
      },
    );
    if (typeof result === 'object') return result.response;
    throw new RequestRefusal('REFUSED', 'too many calls are waiting for the plugin');
  }

  /** Calls `run` when its lane has a free slot. */
  async #inLane<Result extends object>(
    name: string,
    call: Pick<IncomingCall, 'deadline'>,
    run: () => Promise<Result>,
  ): Promise<Result | 'full' | 'expired'> {
    const lane = this.#lanes.get(name) ?? { running: 0, waiting: [] };
    this.#lanes.set(name, lane);
    if (lane.running < runningLimit) lane.running += 1;
    else if (this.#waiting < this.#options.queueLimit) {
      this.#waiting += 1;
      await new Promise<void>((resolve) => lane.waiting.push(resolve));
      this.#waiting -= 1;
    } else {
      this.#counters.drop('full');
      return 'full';
    }
    try {
      if (!isExpired(call)) return await run();
      this.#counters.drop('expired');
      return 'expired';
    } finally {
      // Pass the slot directly to the next waiting call.
      const next = lane.waiting.shift();
      if (next !== undefined) next();
      else if (--lane.running === 0) this.#lanes.delete(name);
    }
  }

  #respond(request: IncomingRequest): Promise<PluginResponse> {
    return withSignal([], this.#options.timeoutMs ?? Infinity, async (signal) => {
      try {
        const response = await this.#plugin.respond(request, signal);
        this.#counters.countQuery('succeeded', {});
        return response;
      } catch (error) {
        const result = isTimeout(signal) ? 'timed out' : 'failed';
        const isCanceled = request.signal.aborted && !isTimeout(request.signal);
        // A refusal is the sender's fault, and a `ResponderError` is an answer.
        if (failureOf(error).outcome === 'REMOTE_ERROR' && !isCanceled)
          this.#counters.countQuery(result, { error: reasonOf(error) });
        throw error;
      }
    });
  }

  #run(call: IncomingCall, { signedAction }: CallShape): Promise<Outcome> {
    return withSignal([], this.#options.timeoutMs ?? Infinity, async (signal) => {
      const outcome = await this.#plugin.answer(call, signal);
      if (outcome.status === 'ok')
        this.#counters.countQuery('succeeded', { isRun: signedAction !== undefined });
      // Count only `FAILED`. Other errors are the sender's fault, and any read-only client can
      // cause them.
      else if (outcome.code === 'FAILED')
        this.#counters.countQuery(isTimeout(signal) ? 'timed out' : 'failed', {
          error: outcome.message,
        });
      return outcome;
    });
  }
}
