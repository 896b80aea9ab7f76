import { isTimeout, withSignal } from '@tserf/core/internal';
import type { QueryTarget } from '../plugins/answer-query.js';
import {
  type CallShape,
  failure,
  type IncomingCall,
  isExpired,
  isUnsignedWrite,
  type Outcome,
} from '../plugins/calls.js';
import type { PluginRunner } from '../plugins/plugin-runner.js';
import type { HandlerConfig } from './handler-config.js';
import type { HandlerQueue } from './handler-queue.js';

/** Maximum number of concurrent calls of one declared query. */
const runningLimit = 32;

/** The calls of one declared query. */
interface Lane {
  running: number;
  readonly waiting: (() => void)[];
}

type Options = Pick<HandlerConfig, 'queueLimit' | 'timeoutMs' | 'signed'>;

/**
 * Runs the declared queries of one plugin. They don't wait for its events, and a slow query doesn't delay those with other names. The
 * entry's `queue` bounds how many wait in total, and one that waits past its sender's deadline is dropped.
 * They are never retried, because a signed command is valid only once.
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
    // The configuration check rejects this combination, but a program can start an agent without that check.
    if (this.#options.signed && isUnsignedWrite(declared))
      return failure('REFUSED', "the handler has 'signed: true', and this query cannot be signed");
    const lane = this.#lanes.get(call.name) ?? { running: 0, waiting: [] };
    this.#lanes.set(call.name, lane);
    if (lane.running < runningLimit) lane.running += 1;
    else if (this.#waiting < this.#options.queueLimit) {
      this.#waiting += 1;
      await new Promise<void>((resolve) => lane.waiting.push(resolve));
      this.#waiting -= 1;
    } else {
      this.#counters.drop('full');
      return failure('BUSY', 'too many queries are waiting for the plugin');
    }
    try {
      if (isExpired(call)) {
        this.#counters.drop('expired');
        return failure('BUSY', 'the query expired while it waited for the plugin');
      }
      return await this.#run(call, declared);
    } finally {
      // The next call takes over the slot.
      const next = lane.waiting.shift();
      if (next === undefined) lane.running -= 1;
      else next();
    }
  }

  #run(call: IncomingCall, { signedAction }: CallShape): Promise<Outcome> {
    return withSignal([], this.#options.timeoutMs ?? Infinity, async (signal) => {
      const outcome = await this.#plugin.answer(call, signal);
      if (outcome.status === 'ok')
        this.#counters.countQuery('succeeded', { isRun: signedAction !== undefined });
      // Other errors are the sender's fault, and any read-only client can cause them.
      else if (outcome.code === 'FAILED')
        this.#counters.countQuery(isTimeout(signal) ? 'timed out' : 'failed', {
          error: outcome.message,
        });
      return outcome;
    });
  }
}
