import type { QueryRequest } from '../serf/input.js';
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

/** The options of a query. */
export interface QueryOptions {
  /** The exact names of the members to ask. Default: all members. */
  readonly filterNodes?: readonly string[];
  /** Asks only members whose tags match: for each tag, a regular expression in Go's syntax. Default: all members. */
  readonly filterTags?: Tags;
  /** Whether members acknowledge the query as soon as they receive it. Default: false. */
  readonly requestAck?: boolean;
  /** How many other members also relay each answer, for networks that lose packets: 0 to 255. Default: 0. */
  readonly relayFactor?: number;
  /** How long to wait for answers, in milliseconds. Default: Serf's value for the size of the cluster, at least 3.2 s. */
  readonly timeoutMs?: number;
  /**
   * Sends the query to each of `filterNodes` over TCP instead of by gossip. It costs the other members nothing, and the payload may have
   * almost 60 kB. To call a single member, use `request`, which also reports why there is no answer. Default: false.
   */
  readonly isDirect?: boolean;
  /** Ends the query. Its readers and `finished` get the reason. */
  readonly signal?: AbortSignal;
  /** Whether the query ends as soon as every alive member has answered (and acknowledged, with `requestAck`). Default: true. */
  readonly early?: boolean;
}

/** An ack or an answer. Each member sends at most one of each. */
export type QueryUpdate = { readonly type: 'ack'; readonly from: string } | QueryResponse;

/** All acks and answers of a query. */
export interface QueryResult {
  /** The names of the members that acknowledged the query, in the order of their acks. */
  readonly acks: readonly string[];
  readonly responses: readonly QueryResponse[];
  /** Whether the query ended before its deadline because all members had answered. */
  readonly early: boolean;
  /** Answers that were lost because too many had arrived. */
  readonly dropped: number;
}

/**
 * A running query. It keeps all acks and answers, so a reader that starts late still sees the first ones. Readers end when the
 * query ends.
 *
 * ```ts
 * for await (const { from, text } of query.responses()) console.log(from, text);
 * ```
 */
export interface Query extends AsyncIterable<QueryUpdate> {
  readonly name: string;
  /** When the query ends, in milliseconds since the epoch. */
  readonly deadline: number;
  /** The names of the members that acknowledge the query; none without `requestAck`. */
  acks(): AsyncIterableIterator<string>;
  /** The answers, as they arrive. */
  responses(): AsyncIterableIterator<QueryResponse>;
  /**
   * Resolves when the query has ended. Rejects with a ClusterError when the node ends before; this rejection need not be
   * handled.
   */
  readonly finished: Promise<QueryResult>;
  /** Ends the query: readers end, and `finished` resolves to the answers so far. */
  close(): void;
}

/** Limits of the answers that one query keeps. Beyond them, answers are dropped and counted. */
export interface AnswerLimits {
  readonly answers: number;
  readonly bytes: number;
}

/** An ack and an answer from each member of the largest cluster, or 100 kB from each of several hundred members. */
const answerLimits: AnswerLimits = { answers: 131_072, bytes: 64 * 1_024 * 1_024 };

/** A running query, from the side that feeds it. Programs that pass queries on to another thread or process need it. */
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

  /** The node has ended. Readers end, too, or throw when the engine failed. */
  fail(error: Error, isDeath: boolean): void {
    if (this.#end !== undefined) return;
    this.#end = { error: isDeath ? error : undefined };
    this.#settle.reject(error);
    this.#wake();
  }

  close(): void {
    if (this.#end !== undefined) return;
    this.done(false);
    this.#closed();
  }

  /** Ends the query with the reason of `signal` when that is aborted. */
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
  { type: 'queryStarted' | 'queryAck' | 'queryResponse' | 'queryUndelivered' | 'queryDone' }
>;

/** Called when a direct query could not be sent to one of its targets. */
export type UndeliveredListener = (node: string, reason: string) => void;

/** The running queries of this node, by request. */
export class RunningQueries {
  readonly #byRequest = new Map<
    number,
    { readonly query: RunningQuery; readonly onUndelivered: UndeliveredListener | undefined }
  >();
  #dropped = 0;

  /** Answers that were dropped because a query had too many. */
  get dropped(): number {
    return this.#dropped;
  }

  add(request: number, query: RunningQuery, onUndelivered?: UndeliveredListener): void {
    this.#byRequest.set(request, { query, onUndelivered });
  }

  remove(request: number): void {
    this.#byRequest.delete(request);
  }

  handleNotice(notice: QueryNotice): void {
    const { query, onUndelivered } = this.#byRequest.get(notice.request) ?? {};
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
      case 'queryUndelivered':
        onUndelivered?.(notice.node, notice.reason);
        break;
      case 'queryDone':
        query.done(notice.early);
        this.remove(notice.request);
        break;
      default:
        notice satisfies never;
    }
  }

  /** The node has ended. */
  fail(error: Error, isDeath: boolean): void {
    for (const { query } of this.#byRequest.values()) query.fail(error, isDeath);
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

/** 104 days: the protocol counts nanoseconds, and larger numbers are not exact. */
const longestTimeoutMs = Math.floor(Number.MAX_SAFE_INTEGER / 1e6);

/** Fills in the defaults. Throws a ClusterError for invalid options. */
export function queryRequest(
  name: string,
  payload: Payload | Json,
  options: QueryOptions,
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
  };
}

/** Shortens a longer timeout to the longest possible one. */
function timeoutOf(timeoutMs: unknown): number {
  if (typeof timeoutMs !== 'number' || Number.isNaN(timeoutMs)) {
    throw badArgument(`timeoutMs must be a number, got ${String(timeoutMs)}`);
  }
  return Math.max(-longestTimeoutMs, Math.min(timeoutMs, longestTimeoutMs));
}
