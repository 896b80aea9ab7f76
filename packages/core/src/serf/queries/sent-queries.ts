import type { BroadcastQueue } from '../../swim/broadcast-queue.js';
import { encodeSerfMessage } from '../../wire/serf-codec.js';
import type { QueryMessage, QueryResponse } from '../../wire/serf-messages.js';
import { wellFormed } from '../../wire/utf8.js';
import type { SerfContext } from '../context.js';
import type { QueryRequest, RequestId } from '../input.js';
import { endpointOfMember } from '../member.js';
import type { Members } from '../members.js';
import { encodeFilters, memberFilter } from './query-filters.js';
import { internalPrefix, pingQuery, programPrefix } from './query-names.js';
import { queryFlags, type ReceivedQueries } from './received-queries.js';

/** Receives the results of one query. */
export interface QuerySink {
  /** Set for a query of the application. */
  readonly request?: RequestId;
  /** The query was sent. Called first, unless the query cannot be sent. */
  started?(deadlineMs: number): void;
  ack?(from: string): void;
  response(from: string, payload: Uint8Array | undefined): void;
  /** No more results follow. `early`: before the deadline. */
  done(summary: {
    readonly acks: number;
    readonly responses: number;
    readonly early: boolean;
  }): void;
}

export interface SentQueriesParts {
  readonly members: Members;
  readonly queue: BroadcastQueue;
  /** This node's own queries reach it in the same way as those of others. */
  readonly received: ReceivedQueries;
}

/** Queries of this node that may run at the same time. */
const runningLimit = 1_024;
/** Members that are not known here yet may respond too, so twice the known members are accepted. */
const responsesPerMember = 2;
const fewestResponses = 64;
/** A direct query travels by stream, but a receiver of Serf's messages expects no more than a packet holds. */
const directQueryLimitBytes = 60_000;
/** Limit for the payloads of all responses to one query. */
const responseBytesLimit = 64 * 1_024 * 1_024;

/** Bit of a response's `flags`: it is an ack. */
const ackFlag = 1;
const nanosecondsPerMs = 1e6;
/** The longest timeout that is exact in nanoseconds: 104 days. */
const longestTimeoutMs = 2 ** 53 / nanosecondsPerMs - 1;

interface RunningQuery {
  readonly key: string;
  readonly wantsAcks: boolean;
  readonly sink: QuerySink;
  readonly deadlineMs: number;
  readonly acked: Set<string>;
  readonly responded: Set<string>;
  responseBytes: number;
  /** Members whose answer is awaited; `undefined` for a query that always runs to its deadline. */
  readonly missing: Set<string> | undefined;
  /** Members answer with an ack only. */
  readonly ackSuffices: boolean;
  isOver: boolean;
}

/** Totals over all queries of this node. */
export interface ResultCounts {
  acks: number;
  duplicateAcks: number;
  responses: number;
  duplicateResponses: number;
}

/** Sends this node's queries and collects the results until their deadlines (protocol/serf §14.2, §14.6). */
export class SentQueries {
  readonly #context: SerfContext;
  readonly #parts: SentQueriesParts;
  /** By Lamport time and id: two queries can have the same Lamport time (protocol/serf §24, 8). */
  readonly #byKey = new Map<string, RunningQuery>();
  readonly #byNumber = new Map<number, RunningQuery>();
  #lastNumber = 0;
  /** The queries of the application, by request. */
  readonly #requests = new Map<RequestId, QuerySink>();
  readonly counts: ResultCounts = {
    acks: 0,
    duplicateAcks: 0,
    responses: 0,
    duplicateResponses: 0,
  };

  constructor(context: SerfContext, parts: SentQueriesParts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** Sends a query of the application. */
  request(request: RequestId, query: QueryRequest): void {
    const sink = this.#applicationSink(request);
    this.#requests.set(request, sink);
    const error = reservedProblem(query) ?? this.start(query, sink);
    if (error === undefined) return;
    this.#requests.delete(request);
    this.#context.emit({ type: 'done', request, error });
  }

  /** Ends a query of the application before its deadline. */
  endRequest(request: RequestId, query: RequestId): void {
    const sink = this.#requests.get(query);
    if (sink !== undefined) this.stop(sink);
    this.#context.emit({ type: 'done', request, error: undefined });
  }

  /** Sends a query. Returns why it cannot be sent, where possible in Serf's words. */
  start(request: QueryRequest, sink: QuerySink): string | undefined {
    const { options, emit } = this.#context;
    if (options.protocol < 4) return 'Feature not supported';
    const { relayFactor } = request;
    if (!Number.isInteger(relayFactor) || relayFactor < 0 || relayFactor > 255) {
      return `the relay factor must be between 0 and 255; got ${relayFactor}`;
    }
    if (this.#byNumber.size >= runningLimit && !this.#dropFinished()) {
      return `too many running queries: ${runningLimit}`;
    }
    const timeoutMs = this.#timeoutMs(request.timeoutMs);
    if (request.isDirect && request.filterNodes.length === 0) {
      return 'a direct query needs the names of its targets';
    }
    const message = this.#message(request, timeoutMs);
    const encoded = encodeSerfMessage(message);
    const limit = request.isDirect ? directQueryLimitBytes : options.querySizeLimit;
    if (encoded.length > limit) return `query exceeds limit of ${limit} bytes`;

    const query = this.#open(message, request, sink, timeoutMs);
    sink.started?.(query.deadlineMs);
    const { received, queue } = this.#parts;
    if (received.take(message) && !queue.add(encoded)) {
      const { name } = message;
      const bytes = encoded.length;
      emit({ type: 'report', code: 'tooLongToSpread', kind: 'query', name, bytes });
    }
    if (request.isDirect) this.#sendDirectly(request.filterNodes, encoded, query);
    this.#endIfComplete(query);
    return undefined;
  }

  /** Takes an ack or a response that came by packet, by stream or through a relay. */
  receive(response: QueryResponse): void {
    const { ltime, id, from, flags } = response;
    const query = this.#byKey.get(keyOf(ltime, id));
    if (query === undefined) {
      this.#context.refuse(`a query response from ${from} belongs to no query of this node`);
      return;
    }
    if (query.isOver || this.#context.nowMs > query.deadlineMs) return;
    if ((flags & ackFlag) !== 0) this.#ack(query, from);
    else this.#response(query, from, response.payload);
    this.#endIfComplete(query);
  }

  /** A member left or failed: its answer is no longer awaited. */
  memberGone(name: string): void {
    for (const query of this.#byNumber.values()) {
      if (!query.isOver && query.missing?.delete(name)) this.#endIfComplete(query);
    }
  }

  /** A `queryDeadline` timer is due. */
  deadline(number: number): void {
    const query = this.#byNumber.get(number);
    if (query === undefined) return;
    this.#drop(number, query);
    this.#end(query, false);
  }

  /** Ends the query of a sink before its deadline. */
  stop(sink: QuerySink): void {
    for (const query of this.#byNumber.values()) {
      if (query.sink === sink) this.#end(query, true);
    }
  }

  #sendDirectly(names: readonly string[], message: Uint8Array, query: RunningQuery): void {
    const { deadlineMs } = query;
    const { request } = query.sink;
    for (const node of new Set(names)) {
      const member = this.#parts.members.get(node);
      if (member?.status !== 'alive' || node === this.#context.self) continue;
      const to = endpointOfMember(member);
      this.#context.emit({ type: 'streamUser', to, node, message, deadlineMs, request });
    }
  }

  #applicationSink(request: RequestId): QuerySink {
    const { emit } = this.#context;
    return {
      request,
      started: (deadlineMs) => {
        emit({ type: 'queryStarted', request, deadlineMs });
        emit({ type: 'done', request, error: undefined });
      },
      ack: (from) => emit({ type: 'queryAck', request, from }),
      response: (from, payload) => emit({ type: 'queryResponse', request, from, payload }),
      done: (summary) => {
        this.#requests.delete(request);
        emit({ type: 'queryDone', request, ...summary });
      },
    };
  }

  /** The default grows with the cluster, as the time does that gossip takes (protocol/serf §14.1). */
  #timeoutMs(wantedMs: number): number {
    if (wantedMs !== 0 && Number.isFinite(wantedMs)) {
      return Math.max(0, Math.min(wantedMs, longestTimeoutMs));
    }
    const { options, swim } = this.#context;
    const scale = Math.ceil(Math.log10(swim.aliveCount + 1));
    return options.swim.gossipIntervalMs * options.queryTimeoutMult * scale;
  }

  #message(request: QueryRequest, timeoutMs: number): QueryMessage {
    const { self, options, random } = this.#context;
    const { address, port } = options.swim;
    return {
      type: 'query',
      ltime: this.#parts.received.seen.clock.time,
      id: Math.floor(random() * 2 ** 31),
      address,
      port,
      sourceNode: self,
      filters: encodeFilters(request),
      flags:
        (request.requestAck ? queryFlags.ackWanted : 0) |
        (request.isDirect ? queryFlags.noBroadcast : 0),
      relayFactor: request.relayFactor,
      timeout: Math.round(timeoutMs * nanosecondsPerMs),
      name: wellFormed(request.name),
      payload: request.payload?.slice(),
    };
  }

  #open(
    message: QueryMessage,
    request: QueryRequest,
    sink: QuerySink,
    timeoutMs: number,
  ): RunningQuery {
    const ackSuffices = message.name === pingQuery;
    const canEndEarly = request.endEarly && (request.requestAck || !ackSuffices);
    const query: RunningQuery = {
      key: keyOf(message.ltime, message.id),
      wantsAcks: request.requestAck,
      sink,
      deadlineMs: this.#context.nowMs + timeoutMs,
      acked: new Set(),
      responded: new Set(),
      responseBytes: 0,
      missing: canEndEarly ? this.#receivers(request) : undefined,
      ackSuffices,
      isOver: false,
    };
    this.#lastNumber += 1;
    this.#byNumber.set(this.#lastNumber, query);
    this.#byKey.set(query.key, query);
    this.#context.schedule({ type: 'queryDeadline', query: this.#lastNumber }, timeoutMs);
    return query;
  }

  #receivers(request: QueryRequest): Set<string> {
    const matches = memberFilter(request);
    const known = this.#parts.members;
    // A rollout sends thousands of queries to single members, so these must not look at all the others.
    const { filterNodes } = request;
    const members =
      filterNodes.length > 0 ? filterNodes.flatMap((name) => known.get(name) ?? []) : known.all();
    return new Set(
      members.filter((each) => each.status === 'alive' && matches(each)).map(({ name }) => name),
    );
  }

  #ack(query: RunningQuery, from: string): void {
    if (!query.wantsAcks) return;
    if (query.acked.has(from)) {
      this.counts.duplicateAcks += 1;
      return;
    }
    if (!this.#hasRoom(query.acked, from)) return;
    query.acked.add(from);
    this.counts.acks += 1;
    query.sink.ack?.(from);
    this.#noteAnswer(query, from);
  }

  #response(query: RunningQuery, from: string, payload: Uint8Array | undefined): void {
    if (query.responded.has(from)) {
      this.counts.duplicateResponses += 1;
      return;
    }
    if (!this.#hasRoom(query.responded, from)) return;
    const bytes = payload?.length ?? 0;
    if (query.responseBytes + bytes > responseBytesLimit) {
      this.#context.refuse(`response of ${from} dropped: limit of ${responseBytesLimit} bytes`);
      return;
    }
    query.responded.add(from);
    query.responseBytes += bytes;
    this.counts.responses += 1;
    query.sink.response(from, payload);
    this.#noteAnswer(query, from);
  }

  #hasRoom(senders: ReadonlySet<string>, from: string): boolean {
    const limit = Math.max(fewestResponses, responsesPerMember * this.#parts.members.size);
    if (senders.size < limit) return true;
    this.#context.refuse(`response of ${from} dropped: limit of ${limit} responses`);
    return false;
  }

  /** Stops waiting for a member that has sent everything the query asks for. */
  #noteAnswer(query: RunningQuery, from: string): void {
    const { wantsAcks, acked, responded, ackSuffices, missing } = query;
    const hasAcked = !wantsAcks || acked.has(from);
    if (hasAcked && (ackSuffices || responded.has(from))) missing?.delete(from);
  }

  #endIfComplete(query: RunningQuery): void {
    if (query.missing?.size === 0) this.#end(query, true);
  }

  /** The query stays in the maps until its deadline, so that late copies of answers are recognised. */
  #end(query: RunningQuery, early: boolean): void {
    if (query.isOver) return;
    query.isOver = true;
    const { acked, responded, sink } = query;
    sink.done({ acks: acked.size, responses: responded.size, early });
  }

  /** Makes room by dropping a query that ended early. False when all queries are still running. */
  #dropFinished(): boolean {
    for (const [number, query] of this.#byNumber) {
      if (!query.isOver) continue;
      this.#drop(number, query);
      return true;
    }
    return false;
  }

  #drop(number: number, { key }: RunningQuery): void {
    this.#byNumber.delete(number);
    this.#byKey.delete(key);
  }
}

function keyOf(ltime: number, id: number): string {
  return `${ltime} ${id}`;
}

/**
 * An application may send a ping query without a payload, not even an empty one (protocol/rpc §8.11). The other queries
 * with this prefix are reserved for the nodes.
 */
function reservedProblem({ name, payload }: QueryRequest): string | undefined {
  if (!name.startsWith(internalPrefix) || name.startsWith(programPrefix)) return undefined;
  if (name === pingQuery && payload === undefined) return undefined;
  return `Queries cannot contain the '${internalPrefix}' prefix`;
}

/** A query that a node sends on its own behalf, to all members. */
export function internalQuery(name: string, payload: Uint8Array, relayFactor = 0): QueryRequest {
  return {
    name,
    payload,
    filterNodes: [],
    filterTags: {},
    requestAck: false,
    relayFactor,
    timeoutMs: 0,
    isDirect: false,
    endEarly: false,
  };
}
