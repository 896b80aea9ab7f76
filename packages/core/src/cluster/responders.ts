import { printable } from '../common/printable.js';
import type { LogLevel } from '../engine/protocol.js';
import { programPrefix } from '../serf/queries/query-names.js';
import { ClusterError } from './cluster-error.js';
import type { Json, Payload, QueryEvent } from './cluster-events.js';

/** Handles a query and returns the response, or `undefined` to send none. */
export type QueryResponder = (query: QueryEvent) => Payload | Json | Promise<Payload | Json>;

/**
 * Maximum number of concurrent calls to one responder, so that one that hangs can't exhaust memory.
 */
const runningLimit = 1_024;

/**
 * A responder for a reserved name of the form `_serf_tserf_NAME/` receives all queries with that
 * prefix.
 */
function responderName(name: string): string {
  const slash = name.startsWith(programPrefix) ? name.indexOf('/') : -1;
  return slash === -1 ? name : name.slice(0, slash + 1);
}

/**
 * Responders by query name. A member can only respond to a query once, so each name has a single
 * responder.
 */
export class Responders {
  readonly #byName = new Map<string, QueryResponder>();
  readonly #log: (level: LogLevel, text: string) => void;
  /**
   * Number of running calls per query name, so that a responder that hangs does not affect the
   * others.
   */
  readonly #running = new Map<string, number>();
  #unanswered = 0;

  constructor(log: (level: LogLevel, text: string) => void) {
    this.#log = log;
  }

  /** Number of queries skipped because too many calls were running. */
  get unanswered(): number {
    return this.#unanswered;
  }

  add(name: string, responder: QueryResponder): void {
    if (this.#byName.has(name)) {
      const text = `'${name}' already has a responder; remove it with offQuery first`;
      throw new ClusterError('BAD_OPTION', text);
    }
    this.#byName.set(name, responder);
  }

  remove(name: string): void {
    this.#byName.delete(name);
  }

  /** Never rejects. If the responder fails, the error is logged and no response is sent. */
  async answer(query: QueryEvent): Promise<void> {
    const name = responderName(query.name);
    const responder = this.#byName.get(name);
    if (responder === undefined) return;
    if (this.#runningOf(name) >= runningLimit) {
      this.#unanswered += 1;
      return;
    }
    this.#running.set(name, this.#runningOf(name) + 1);
    if (this.#runningOf(name) === runningLimit) {
      const text = `cluster: the responder for '${printable(name)}' is already handling ${runningLimit} queries; ignoring new ones until one finishes`;
      this.#log('WARN', text);
    }
    try {
      await this.#answerBy(responder, query);
    } finally {
      this.#running.set(name, this.#runningOf(name) - 1);
    }
  }

  #runningOf(name: string): number {
    return this.#running.get(name) ?? 0;
  }

  async #answerBy(responder: QueryResponder, query: QueryEvent): Promise<void> {
    const name = printable(query.name);
    let answer: Payload | Json;
    try {
      answer = await responder(query);
    } catch (error) {
      const reason = error instanceof Error ? (error.stack ?? error.message) : String(error);
      this.#log('ERR', `cluster: the responder for '${name}' threw: ${reason}`);
      return;
    }
    if (answer === undefined) return;
    await query.respond(answer).catch((error: Error) => {
      const text = `cluster: Failed to respond to query '${name}': ${error.message}`;
      this.#log('WARN', text);
    });
  }
}
