import type {
  IncomingEvent,
  IncomingQuery,
  QueryHandle,
  RequestId,
  SerfNotice,
} from '@tserf/core/pure';
import type { Rule } from '../invariants/violation.js';
import { Requests } from './requests.js';

export interface ConversationParts {
  readonly node: string;
  /** The events that were delivered before a restart, if a snapshot remembers them. */
  readonly deliveredBefore: ReadonlySet<string>;
  readonly nowMs: () => number;
  /** Converts a time of the node to the clock of the simulation. */
  readonly virtualMs: (localMs: number) => number;
  readonly answer: (query: QueryHandle) => void;
  readonly broken: (rule: Rule, detail: string) => void;
}

/** The application of one process. It answers every query, and checks that the node delivers everything once. */
export class Conversation {
  readonly #parts: ConversationParts;
  readonly #events: Set<string>;
  readonly #askedIds = new Set<string>();
  readonly requests = new Requests();

  constructor(parts: ConversationParts) {
    this.#parts = parts;
    this.#events = new Set(parts.deliveredBefore);
  }

  /** The delivered user events. */
  get delivered(): ReadonlySet<string> {
    return this.#events;
  }

  /** Call it before a query is fed. */
  asked(request: RequestId, name: string): void {
    this.requests.asked(request, name, this.#parts.nowMs());
  }

  handleNotice(notice: SerfNotice): void {
    const { node, nowMs, virtualMs, broken } = this.#parts;
    if (notice.type === 'event' && notice.event.type === 'user') this.#event(notice.event);
    if (notice.type === 'event' && notice.event.type === 'query') this.#query(notice.event);
    const breach = this.requests.record(node, notice, nowMs(), virtualMs);
    if (breach !== undefined) broken(breach.rule, breach.detail);
  }

  #event({ ltime, name }: IncomingEvent): void {
    this.#once(this.#events, `${name} at ${ltime}`);
  }

  #query({ query, ltime, id, name }: IncomingQuery): void {
    this.#once(this.#askedIds, `the query ${name} ${id} at ${ltime}`);
    this.#parts.answer(query);
  }

  #once(told: Set<string>, what: string): void {
    if (told.has(what)) this.#parts.broken('delivered-twice', what);
    told.add(what);
  }
}
