import type { QueryRequest, RequestId, SerfNotice } from '@tserf/core/pure';
import type { KeyOutcome, QueryOutcome } from '../scenario/result.js';
import type { Fault } from '../scenario/scenario.js';

/** Tolerance for query deadlines, to allow for rounding in the nodes' clocks. */
const toleranceMs = 1;

/** A running query. */
interface OpenQuery {
  readonly name: string;
  readonly startedMs: number;
  deadlineMs: number;
  readonly acks: string[];
  readonly responses: string[];
  endedMs: number | undefined;
  early: boolean;
}

/** An invariant that a query's results violated. */
export interface Breach {
  readonly rule: 'answer-twice' | 'query-end';
  readonly detail: string;
}

/** The queries and key operations of one process, and their results. */
export class Requests {
  readonly #queries = new Map<RequestId, OpenQuery>();
  readonly keys: KeyOutcome[] = [];

  /** Records an outgoing query. Call this before feeding it to the node. */
  asked(request: RequestId, name: string, nowMs: number): void {
    this.#queries.set(request, {
      name,
      startedMs: nowMs,
      deadlineMs: nowMs,
      acks: [],
      responses: [],
      endedMs: undefined,
      early: false,
    });
  }

  /** Records a notice from the node. Returns the invariant that it violates, if any. */
  record(node: string, notice: SerfNotice, nowMs: number, virtualMs: (localMs: number) => number) {
    switch (notice.type) {
      case 'queryStarted':
        this.#with(notice.request, (query) => {
          query.deadlineMs = virtualMs(notice.deadlineMs);
        });
        return undefined;
      case 'queryAck':
        return this.#answered(notice.request, 'acks', notice.from);
      case 'queryResponse':
        return this.#answered(notice.request, 'responses', notice.from);
      case 'queryDone':
        return this.#ended(notice.request, notice.early, nowMs);
      case 'keysDone':
        this.keys.push({ node, report: notice.report });
        return undefined;
      default:
        return undefined;
    }
  }

  outcomes(node: string): QueryOutcome[] {
    return [...this.#queries.values()].map((query) => ({ node, ...query }));
  }

  /** Returns the name of a query that is still running after its deadline, if any. */
  overdue(nowMs: number): string | undefined {
    for (const { name, deadlineMs, endedMs } of this.#queries.values()) {
      if (endedMs === undefined && deadlineMs + toleranceMs < nowMs) return name;
    }
    return undefined;
  }

  #answered(request: RequestId, kind: 'acks' | 'responses', from: string): Breach | undefined {
    return this.#with(request, (query) => {
      if (query.endedMs !== undefined) {
        return {
          rule: 'query-end',
          detail: `${kind} of ${query.name} from ${from} after the query finished`,
        };
      }
      if (query[kind].includes(from)) {
        return { rule: 'answer-twice', detail: `${kind} of ${query.name} from ${from}` };
      }
      query[kind].push(from);
      return undefined;
    });
  }

  #ended(request: RequestId, early: boolean, nowMs: number): Breach | undefined {
    return this.#with(request, (query) => {
      if (query.endedMs !== undefined) {
        return { rule: 'query-end', detail: `${query.name} finished twice` };
      }
      query.endedMs = nowMs;
      query.early = early;
      return undefined;
    });
  }

  #with<T>(request: RequestId, use: (query: OpenQuery) => T): T | undefined {
    const query = this.#queries.get(request);
    return query === undefined ? undefined : use(query);
  }
}

/** Builds a query, with defaults for the fields that the scenario omits. */
export function queryOf(fault: Extract<Fault, { do: 'query' }>): QueryRequest {
  return {
    payload: undefined,
    filterNodes: [],
    filterTags: {},
    requestAck: true,
    relayFactor: 0,
    timeoutMs: 0,
    isDirect: false,
    endEarly: false,
    ...fault,
  };
}
