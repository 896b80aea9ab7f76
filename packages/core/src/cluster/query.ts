import type { ForAgents, QueryRequest } from '../serf/input.js';
import type { Tags } from '../serf/member.js';
import {
  badArgument,
  integerOf,
  payloadOf,
  refuseUnknown,
  tagsOf,
  textOf,
  textsOf,
} from './arguments.js';
import { type Json, type Payload, QueryResponse, withJson } from './cluster-events.js';
import type { ClusterNotice } from './engine-link.js';

/** Options for `Cluster.query`. */
export interface QueryOptions {
  /** The exact names of the members to query. Default: all members. */
  readonly filterNodes?: readonly string[];
  /**
   * Queries only members whose tags match. Maps a tag to a regular expression in Go syntax.
   * Default: all members.
   */
  readonly filterTags?: Tags;
  /** Whether members acknowledge the query as soon as they receive it. Default: false. */
  readonly requestAck?: boolean;
  /**
   * Number of other members (0 to 255) that also relay each response, which helps on lossy
   * networks. Default: 0.
   */
  readonly relayFactor?: number;
  /**
   * How long to wait for responses, in milliseconds. As in Serf, the default grows with the cluster
   * size and is at least 3.2 s.
   */
  readonly timeoutMs?: number;
  /**
   * Sends the query directly to each of `filterNodes` over TCP instead of gossiping it. This puts
   * no load on other members and allows payloads of almost 60 kB. To call a single member, prefer
   * `request`, which also reports why a call failed. Default: false.
   */
  readonly isDirect?: boolean;
  /** Aborts the query. Its iterators and `finished` reject with the signal's reason. */
  readonly signal?: AbortSignal;
  /**
   * Whether the query finishes as soon as every live member has responded (and acknowledged, with
   * `requestAck`). Default: true.
   */
  readonly early?: boolean;
}

/** The key of an option of `Cluster.query` that only the agent sets. */
export const forAgents = Symbol.for('tserf.forAgents');

export interface ForAgentsOption {
  readonly [forAgents]?: ForAgents;
}

/** An ack or a response. Each member sends at most one of each. */
export type QueryUpdate = { readonly type: 'ack'; readonly from: string } | QueryResponse;

/** All acks and responses of a finished query. */
export interface QueryResult {
  /** The names of the members that acknowledged the query, in order of arrival. */
  readonly acks: readonly string[];
  readonly responses: readonly QueryResponse[];
  /** Whether the query finished before its deadline because all members had responded. */
  readonly early: boolean;
  /**
   * Number of acks and responses dropped because the query's buffer (131,072 entries or 64 MiB) was
   * full.
   */
  readonly dropped: number;
}

/**
 * A running query. All acks and responses are buffered, so an iterator that starts late misses
 * nothing. Iteration ends when the query finishes.
 *
 * @example
 * ```ts
 * const query = await cluster.query('load');
 * for await (const { from, text } of query.responses()) console.log(from, text);
 * ```
 */
export interface Query extends AsyncIterable<QueryUpdate> {
  readonly name: string;
  /** The deadline for responses, in milliseconds since the epoch. */
  readonly deadline: number;
  /** Yields the names of the members that acknowledge the query. Requires `requestAck`. */
  acks(): AsyncIterableIterator<string>;
  /** Yields the responses as they arrive. */
  responses(): AsyncIterableIterator<QueryResponse>;
  /**
   * Resolves when the query finishes. Rejects with a ClusterError if the node stops first. It is
   * safe to leave the rejection unhandled.
   */
  readonly finished: Promise<QueryResult>;
  /**
   * Finishes the query early. Iteration ends, and `finished` resolves with the responses received
   * so far.
   */
  close(): void;
}

/**
 * Limits on the responses that one query buffers. Beyond them, responses are dropped and counted.
 */
export interface AnswerLimits {
  readonly answers: number;
  readonly bytes: number;
}

/**
 * Enough for an ack and a response from every member of the largest cluster, or for 100 kB each
 * from several hundred members.
 */
const answerLimits: AnswerLimits = { answers: 131_072, bytes: 64 * 1_024 * 1_024 };

/**
 * The producer side of a running query. Also used to forward queries to another thread or process.
 */
export class RunningQuery implements Query {
  readonly name: string;
  readonly finished: Promise<QueryResult>;
  deadline = 0;
  readonly #limits: AnswerLimits;
  readonly #closed: () => void;
  readonly #updates: QueryUpdate[] = [];
  #bytes = 0;
  #dropped = 0;
  #end: { readonly error: Error | undefined } | undefined;
  #readers: (() => void)[] = [];
  #settle: { resolve(result: QueryResult): void; reject(error: Error): void };

  /** Calls `closed` when the application closes the query. */
  constructor(name: string, closed: () => void, limits: AnswerLimits = answerLimits) {
    this.name = name;
    this.#closed = closed;
    this.#limits = limits;
    this.#settle = { resolve: () => undefined, reject: () => undefined };
    this.finished = new Promise((resolve, reject) => {
      this.#settle = { resolve, reject };
    });
    this.finished.catch(() => undefined);
  }

  /** Returns false when the limits are reached and the update is dropped. */
  add(update: QueryUpdate): boolean {
    if (this.#end !== undefined) return true;
    const bytes = update.type === 'response' ? (update.payload?.length ?? 0) : 0;
    if (this.#updates.length >= this.#limits.answers || this.#bytes + bytes > this.#limits.bytes) {
      this.#dropped += 1;
      return false;
    }
    this.#updates.push(update);
    this.#bytes += bytes;
    this.#wake();
    return true;
  }

  done(early: boolean): void {
    if (this.#end !== undefined) return;
    this.#end = { error: undefined };
    this.#settle.resolve({
      acks: this.#updates.flatMap((update) => (update.type === 'ack' ? [update.from] : [])),
      responses: this.#updates.filter((update) => update.type === 'response'),
      early,
      dropped: this.#dropped,
    });
    this.#wake();
  }

  /** Called when the node stops. Iterators end, or throw if the engine crashed. */
  fail(error: Error, hasCrashed: boolean): void {
    if (this.#end !== undefined) return;
    this.#end = { error: hasCrashed ? error : undefined };
    this.#settle.reject(error);
    this.#wake();
  }

  close(): void {
    if (this.#end !== undefined) return;
    this.done(false);
    this.#closed();
  }

  /** Fails the query with the signal's reason when `signal` is aborted. */
  endOnAbort(signal: AbortSignal | undefined): void {
    const abort = (): void => {
      this.fail(signal?.reason, true);
      this.#closed();
    };
    const done = (): void => signal?.removeEventListener('abort', abort);
    signal?.addEventListener('abort', abort);
    this.finished.then(done, done);
  }

  acks(): AsyncIterableIterator<string> {
    return this.#read((update) => (update.type === 'ack' ? update.from : undefined));
  }

  responses(): AsyncIterableIterator<QueryResponse> {
    return this.#read((update) => (update.type === 'response' ? update : undefined));
  }

  [Symbol.asyncIterator](): AsyncIterableIterator<QueryUpdate> {
    return this.#read((update) => update);
  }

  async *#read<T>(pick: (update: QueryUpdate) => T | undefined): AsyncGenerator<T, void, void> {
    for (let next = 0; ; next += 1) {
      while (next >= this.#updates.length) {
        if (this.#end !== undefined) {
          if (this.#end.error !== undefined) throw this.#end.error;
          return;
        }
        await new Promise<void>((resolve) => this.#readers.push(resolve));
      }
      const update = this.#updates[next];
      const picked = update && pick(update);
      if (picked !== undefined) yield picked;
    }
  }

  #wake(): void {
    for (const resume of this.#readers.splice(0)) resume();
  }
}

type QueryNotice = Extract<
  ClusterNotice,
  { type: 'queryStarted' | 'queryAck' | 'queryResponse' | 'queryDone' }
>;

/** This node's running queries, by request ID. */
export class RunningQueries {
  readonly #byRequest = new Map<number, RunningQuery>();
  #dropped = 0;

  /** Number of responses dropped because a query's buffer was full. */
  get dropped(): number {
    return this.#dropped;
  }

  add(request: number, query: RunningQuery): void {
    this.#byRequest.set(request, query);
  }

  remove(request: number): void {
    this.#byRequest.delete(request);
  }

  handleNotice(notice: QueryNotice): void {
    const query = this.#byRequest.get(notice.request);
    if (query === undefined) return;
    switch (notice.type) {
      case 'queryStarted':
        query.deadline = notice.deadline;
        break;
      case 'queryAck':
        if (!query.add({ type: 'ack', from: notice.from })) this.#dropped += 1;
        break;
      case 'queryResponse':
        if (!query.add(new QueryResponse(notice))) this.#dropped += 1;
        break;
      case 'queryDone':
        query.done(notice.early);
        this.remove(notice.request);
        break;
      default:
        notice satisfies never;
    }
  }

  /** Fails all queries when the node stops. */
  fail(error: Error, hasCrashed: boolean): void {
    for (const query of this.#byRequest.values()) query.fail(error, hasCrashed);
    this.#byRequest.clear();
  }
}

const known: Readonly<Record<keyof QueryOptions, true>> = {
  filterNodes: true,
  filterTags: true,
  requestAck: true,
  relayFactor: true,
  timeoutMs: true,
  isDirect: true,
  signal: true,
  early: true,
};

/** 104 days. The protocol counts in nanoseconds, and larger values would lose precision. */
const maxTimeoutMs = Math.floor(Number.MAX_SAFE_INTEGER / 1e6);

/** Fills in the defaults. Throws a ClusterError for invalid options. */
export function queryRequest(
  name: string,
  payload: Payload | Json,
  options: QueryOptions & ForAgentsOption,
): QueryRequest {
  refuseUnknown(options, known, 'options');
  const { filterNodes = [], filterTags = {}, relayFactor = 0, timeoutMs = 0 } = options;
  return {
    name: textOf(name, 'name'),
    payload: payloadOf(withJson(payload)),
    filterNodes: textsOf(filterNodes, 'filterNodes'),
    filterTags: tagsOf(filterTags, 'filterTags'),
    requestAck: options.requestAck === true,
    relayFactor: integerOf(relayFactor, [0, 255], 'relayFactor'),
    timeoutMs: timeoutOf(timeoutMs),
    isDirect: options.isDirect === true,
    endEarly: options.early !== false,
    forAgents: options[forAgents],
  };
}

/** Clamps the timeout to the representable range. */
function timeoutOf(timeoutMs: unknown): number {
  if (typeof timeoutMs !== 'number' || Number.isNaN(timeoutMs)) {
    throw badArgument(`timeoutMs must be a number, got ${String(timeoutMs)}`);
  }
  return Math.max(-maxTimeoutMs, Math.min(timeoutMs, maxTimeoutMs));
}
