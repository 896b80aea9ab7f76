import { printable } from '../common/printable.js';
import type { LogLevel } from '../engine/protocol.js';
import { programPrefix } from '../serf/queries/query-names.js';
import { ClusterError } from './cluster-error.js';
import type { Json, Payload, QueryEvent } from './cluster-events.js';

/** Returns the answer to a query, or `undefined` to give no answer. */
export type QueryResponder = (query: QueryEvent) => Payload | Json | Promise<Payload | Json>;

/** Concurrent calls of one responder. A responder that never returns must not fill the memory. */
const runningLimit = 1_024;

/** Reserved queries can form a family: a responder for `_serf_tserf_NAME/` gets all queries whose names begin with that. */
function responderName(name: string): string {
  const slash = name.startsWith(programPrefix) ? name.indexOf('/') : -1;
  return slash === -1 ? name : name.slice(0, slash + 1);
}

/** The responders by query name. A member answers a query once, so each name has one responder. */
export class Responders {
  readonly #byName = new Map<string, QueryResponder>();
  readonly #log: (level: LogLevel, text: string) => void;
  /** Running calls by name, so that a responder that hangs does not affect the others. */
  readonly #running = new Map<string, number>();
  #unanswered = 0;

  constructor(log: (level: LogLevel, text: string) => void) {
    this.#log = log;
  }

  /** Queries that arrived while too many calls were running. */
  get unanswered(): number {
    return this.#unanswered;
  }

  add(name: string, responder: QueryResponder): void {
    if (this.#byName.has(name)) {
      const text = `'${name}' has a responder already: remove it with offQuery first`;
      throw new ClusterError('BAD_OPTION', text);
    }
    this.#byName.set(name, responder);
  }

  remove(name: string): void {
    this.#byName.delete(name);
  }

  /** Never rejects: when a responder fails, the error is logged and the query stays without an answer. */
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
      const text = `cluster: ${runningLimit} calls of the responder for '${printable(name)}' are running: further queries get no answer until one returns`;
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
