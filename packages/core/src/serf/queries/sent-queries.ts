import type { BroadcastQueue } from '../../swim/broadcast-queue.js';
import { encodeSerfMessage } from '../../wire/serf-codec.js';
import type { QueryMessage, QueryResponse } from '../../wire/serf-messages.js';
import { wellFormed } from '../../wire/utf8.js';
import type { SerfContext } from '../context.js';
import type { QueryRequest, RequestId } from '../input.js';
import { endpointOfMember, type SerfMember } from '../member.js';
import type { Members } from '../members.js';
import { encodeFilters, memberFilter } from './query-filters.js';
import { internalPrefix, pingQuery, programPrefix } from './query-names.js';
import { queryFlags, type ReceivedQueries } from './received-queries.js';

/** Receives the results of one query. */
export interface QuerySink {
  /** The query was sent. Called first, unless the query cannot be sent. */
  started?(deadlineMs: number): void;
  ack?(from: string): void;
  response(from: string, payload: Uint8Array | undefined): void;
  /** Called after the last result. `early` is true if the deadline hadn't been reached yet. */
  done(summary: {
    readonly acks: number;
    readonly responses: number;
    readonly early: boolean;
  }): void;
}

export interface SentQueriesParts {
  readonly members: Members;
  readonly queue: BroadcastQueue;
  /** This node's own queries go through the same receive path as those of other members. */
  readonly received: ReceivedQueries;
}

/** Maximum number of concurrent outgoing queries. */
const runningLimit = 1_024;
/**
 * Members that this node doesn't know yet may also respond, so the number of responses is capped at
 * twice the member count.
 */
const responsesPerMember = 2;
const minResponseLimit = 64;
/**
 * Maximum size of a direct query. Although it is sent over TCP, receivers don't accept Serf
 * messages larger than a packet.
 */
const directQueryLimitBytes = 60_000;
/** Maximum total payload size of the responses to one query. */
const responseBytesLimit = 64 * 1_024 * 1_024;

/** The bit in a response's `flags` that marks it as an ack. */
const ackFlag = 1;
const nanosecondsPerMs = 1e6;
/** The longest timeout that is exact in nanoseconds: 104 days. */
const maxTimeoutMs = 2 ** 53 / nanosecondsPerMs - 1;

interface RunningQuery {
  readonly key: string;
  readonly wantsAcks: boolean;
  readonly sink: QuerySink;
  readonly deadlineMs: number;
  readonly acked: Set<string>;
  readonly responded: Set<string>;
  responseBytes: number;
  /**
   * Members that have yet to respond. Undefined for a query that always runs until its deadline.
   */
  readonly missing: Set<string> | undefined;
  /** Whether members only send an ack and no response. */
  readonly ackSuffices: boolean;
  isFinished: boolean;
}

/** Totals over all queries of this node. */
export interface ResultCounts {
  acks: number;
  duplicateAcks: number;
  responses: number;
  duplicateResponses: number;
}

/**
 * Sends this node's queries and collects the results until their deadlines (protocol/serf §14.2,
 * §14.6).
 */
export class SentQueries {
  readonly #context: SerfContext;
  readonly #parts: SentQueriesParts;
  /**
   * Keyed by Lamport time and ID, because two queries can have the same Lamport time (protocol/serf
   * §24, 8).
   */
  readonly #byKey = new Map<string, RunningQuery>();
  readonly #byNumber = new Map<number, RunningQuery>();
  #lastNumber = 0;
  /** The application's queries, by request ID. */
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

  /** Sends a query for the application. */
  request(request: RequestId, query: QueryRequest): void {
    const sink = this.#applicationSink(request);
    this.#requests.set(request, sink);
    const error = reservedProblem(query) ?? this.start(query, sink);
    if (error === undefined) return;
    this.#requests.delete(request);
    this.#context.emit({ type: 'done', request, error });
  }

  /** Finishes one of the application's queries before its deadline. */
  endRequest(request: RequestId, query: RequestId): void {
    const sink = this.#requests.get(query);
    if (sink !== undefined) this.stop(sink);
    this.#context.emit({ type: 'done', request, error: undefined });
  }

  /** Sends a query. On failure, returns the error, in Serf's wording where possible. */
  start(request: QueryRequest, sink: QuerySink): string | undefined {
    const { options, emit } = this.#context;
    if (options.protocol < 4) return 'Feature not supported';
    const { relayFactor } = request;
    if (!Number.isInteger(relayFactor) || relayFactor < 0 || relayFactor > 255) {
      return `the relay factor must be between 0 and 255; got ${relayFactor}`;
    }
    if (this.#byNumber.size >= runningLimit && !this.#dropFinished()) {
      return `too many running queries (limit: ${runningLimit})`;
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
    if (request.isDirect) this.#sendDirectly(request, encoded, query);
    if (request.forAgents !== undefined) this.#excuseAgentless(request, query);
    this.#endIfComplete(query);
    return undefined;
  }

  /** Handles an ack or a response, whether it arrived by packet, by stream or through a relay. */
  receive(response: QueryResponse): void {
    const { ltime, id, from, flags } = response;
    const query = this.#byKey.get(keyOf(ltime, id));
    if (query === undefined) {
      this.#context.refuse(`a query response from ${from} does not match any running query`);
      return;
    }
    if (query.isFinished || this.#context.nowMs > query.deadlineMs) return;
    if ((flags & ackFlag) !== 0) this.#ack(query, from);
    else this.#response(query, from, response.payload);
    this.#endIfComplete(query);
  }

  /** Stops waiting for a member that left or failed. */
  memberGone(name: string): void {
    for (const query of this.#byNumber.values()) {
      if (!query.isFinished && query.missing?.delete(name)) this.#endIfComplete(query);
    }
  }

  /** Handles the `queryDeadline` timer. */
  deadline(number: number): void {
    const query = this.#byNumber.get(number);
    if (query === undefined) return;
    this.#drop(number, query);
    this.#end(query, false);
  }

  /** Finishes a sink's query before its deadline. */
  stop(sink: QuerySink): void {
    for (const query of this.#byNumber.values()) {
      if (query.sink === sink) this.#end(query, true);
    }
  }

  #sendDirectly(request: QueryRequest, message: Uint8Array, query: RunningQuery): void {
    const { deadlineMs } = query;
    for (const node of new Set(request.filterNodes)) {
      const member = this.#parts.members.get(node);
      if (member?.status !== 'alive' || node === this.#context.self) continue;
      if (request.forAgents !== undefined && member.hasNoAgent) continue;
      const to = endpointOfMember(member);
      this.#context.emit({ type: 'streamUser', to, node, message, deadlineMs });
    }
  }

  #excuseAgentless(request: QueryRequest, query: RunningQuery): void {
    const response = request.forAgents?.otherwise;
    for (const { name, hasNoAgent } of this.#receivers(request)) {
      if (!hasNoAgent) continue;
      query.missing?.delete(name);
      if (response !== undefined) this.#response(query, name, response.slice());
    }
  }

  #applicationSink(request: RequestId): QuerySink {
    const { emit } = this.#context;
    return {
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

  /**
   * Returns the query's timeout. The default grows with the cluster size, as does the time that
   * gossip needs to spread (protocol/serf §14.1).
   */
  #timeoutMs(requestedMs: number): number {
    if (requestedMs !== 0 && Number.isFinite(requestedMs)) {
      return Math.max(0, Math.min(requestedMs, maxTimeoutMs));
    }
    const { options, swim } = this.#context;
    const scale = Math.ceil(Math.log10(swim.aliveCount + 1));
    return options.swim.gossipIntervalMs * options.queryTimeoutMult * scale;
  }

  #message(request: QueryRequest, timeoutMs: number): QueryMessage {
    const { self, swim, random } = this.#context;
    const { address, port } = swim.local;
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
      missing: canEndEarly ? new Set(this.#receivers(request).map(({ name }) => name)) : undefined,
      ackSuffices,
      isFinished: false,
    };
    this.#lastNumber += 1;
    this.#byNumber.set(this.#lastNumber, query);
    this.#byKey.set(query.key, query);
    this.#context.schedule({ type: 'queryDeadline', query: this.#lastNumber }, timeoutMs);
    return query;
  }

  #receivers(request: QueryRequest): SerfMember[] {
    const matches = memberFilter(request);
    const known = this.#parts.members;
    // Look up named members directly instead of scanning the whole member list, because a rollout
    // sends thousands of queries to single members.
    const { filterNodes } = request;
    const members =
      filterNodes.length > 0 ? filterNodes.flatMap((name) => known.get(name) ?? []) : known.all();
    return members.filter((member) => member.status === 'alive' && matches(member));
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
      this.#context.refuse(
        `response from ${from} dropped: over the limit of ${responseBytesLimit} bytes`,
      );
      return;
    }
    query.responded.add(from);
    query.responseBytes += bytes;
    this.counts.responses += 1;
    query.sink.response(from, payload);
    this.#noteAnswer(query, from);
  }

  #hasRoom(senders: ReadonlySet<string>, from: string): boolean {
    const limit = Math.max(minResponseLimit, responsesPerMember * this.#parts.members.size);
    if (senders.size < limit) return true;
    this.#context.refuse(`response from ${from} dropped: over the limit of ${limit} responses`);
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

  /**
   * Finishes a query but keeps it in the maps until its deadline, so that late duplicate responses
   * are still recognized.
   */
  #end(query: RunningQuery, early: boolean): void {
    if (query.isFinished) return;
    query.isFinished = true;
    const { acked, responded, sink } = query;
    sink.done({ acks: acked.size, responses: responded.size, early });
  }

  /**
   * Makes room by evicting a query that finished early. Returns false if all queries are still
   * running.
   */
  #dropFinished(): boolean {
    for (const [number, query] of this.#byNumber) {
      if (!query.isFinished) continue;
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
 * Applications may send a ping query, but only without a payload, not even an empty one
 * (protocol/rpc §8.11). Other names with this prefix are reserved for internal use.
 */
function reservedProblem({ name, payload }: QueryRequest): string | undefined {
  if (!name.startsWith(internalPrefix) || name.startsWith(programPrefix)) return undefined;
  if (name === pingQuery && payload === undefined) return undefined;
  return `Queries cannot contain the '${internalPrefix}' prefix`;
}

/** Builds an internal query to all members. */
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
