import type {
  IncomingEvent,
  IncomingQuery,
  QueryHandle,
  RequestId,
  SerfNotice,
} from '@tserf/core/pure';
import type { Rule } from '../invariants/violation.js';
import { Requests } from './requests.js';

export interface ApplicationParts {
  readonly node: string;
  /** The events that were delivered before a restart, if a snapshot remembers them. */
  readonly deliveredBefore: ReadonlySet<string>;
  readonly nowMs: () => number;
  /** Converts the node's local time to simulation time. */
  readonly virtualMs: (localMs: number) => number;
  readonly answer: (query: QueryHandle) => void;
  readonly onViolation: (rule: Rule, detail: string) => void;
}

/**
 * The simulated application of one process. It responds to every query, and checks that the node
 * delivers nothing twice.
 */
export class Application {
  readonly #parts: ApplicationParts;
  readonly #events: Set<string>;
  readonly #askedIds = new Set<string>();
  readonly requests = new Requests();

  constructor(parts: ApplicationParts) {
    this.#parts = parts;
    this.#events = new Set(parts.deliveredBefore);
  }

  /** The delivered user events. */
  get delivered(): ReadonlySet<string> {
    return this.#events;
  }

  /** Records an outgoing query. Call this before feeding it to the node. */
  asked(request: RequestId, name: string): void {
    this.requests.asked(request, name, this.#parts.nowMs());
  }

  handleNotice(notice: SerfNotice): void {
    const { node, nowMs, virtualMs, onViolation } = this.#parts;
    if (notice.type === 'event' && notice.event.type === 'user') this.#event(notice.event);
    if (notice.type === 'event' && notice.event.type === 'query') this.#query(notice.event);
    const breach = this.requests.record(node, notice, nowMs(), virtualMs);
    if (breach !== undefined) onViolation(breach.rule, breach.detail);
  }

  #event({ ltime, name }: IncomingEvent): void {
    this.#once(this.#events, `${name} at ${ltime}`);
  }

  #query({ query, ltime, id, name }: IncomingQuery): void {
    this.#once(this.#askedIds, `the query ${name} ${id} at ${ltime}`);
    this.#parts.answer(query);
  }

  #once(seen: Set<string>, what: string): void {
    if (seen.has(what)) this.#parts.onViolation('delivered-twice', what);
    seen.add(what);
  }
}
