import { encodeMessage, type Unsigned64 } from '@tserf/client/protocol';
import type { ClusterEvent, LogLevel, Query, QueryEvent, QueryUpdate } from '@tserf/core';
import { pause, wireEvent } from '@tserf/core/internal';
import type { Agent } from '../node/agent.js';
import type { EventFilter } from '../node/events/event-pattern.js';
import type { LogRecord } from '../system/log/log-record.js';
import { Feed } from './feed.js';
import type { Outbox } from './outbox.js';
import type { ReplyFilter } from './redacted-replies.js';

/**
 * Maximum number of events queued per client. Serf queues 512, but here events arrive in batches,
 * which can exceed that size after a burst.
 */
const waitingEvents = 4_096;

/** Maximum number of log records queued per client, as in Serf. */
const waitingLogs = 512;

/** Maximum number of queries awaiting one client's response. Beyond it, the oldest is dropped. */
const pendingQueryLimit = 4_096;

/** Prefix of the log line about dropped records, as in Serf. */
const dropping = 'agent.ipc: Dropping';

/**
 * Delay between a query's last response and its `done` record. Serf's CLI reads them from separate
 * queues, so it loses responses that arrive together with `done` (protocol/rpc §9.2).
 */
const queryEndDelayMs = 50;

interface Subscription {
  end(): void;
}

/**
 * Everything that the agent pushes to one client: event streams, the log monitor and query
 * responses. Each is identified by the `Seq` of the request that started it (protocol/rpc §6).
 */
export class Subscriptions {
  readonly #host: Agent;
  readonly #outbox: Outbox;
  readonly #client: string;
  readonly #streams = new Map<Unsigned64, Subscription>();
  #monitor: { readonly seq: Unsigned64; readonly subscription: Subscription } | undefined;
  readonly #queries = new Set<Subscription>();
  /** Queries that this client can respond to, by the IDs that it was given (protocol/rpc §9.1). */
  readonly #pendingQueries = new Map<number, { query: QueryEvent; deadlineMs: number }>();
  #lastQueryId = 0;
  #startingQueries = 0;

  /** `client` is the client's `ip:port`, for the log. */
  constructor(host: Agent, outbox: Outbox, client: string) {
    this.#host = host;
    this.#outbox = outbox;
    this.#client = client;
  }

  hasStream(seq: Unsigned64): boolean {
    return this.#streams.has(seq);
  }

  get streamCount(): number {
    return this.#streams.size;
  }

  get queryCount(): number {
    return this.#queries.size + this.#startingQueries;
  }

  get hasMonitor(): boolean {
    return this.#monitor !== undefined;
  }

  /** Sends all events that pass the filter. */
  openStream(seq: Unsigned64, passes: EventFilter): void {
    const encode = (event: ClusterEvent) =>
      wireEvent(event, event.type === 'query' ? this.#addQuery(event) : undefined);
    const feed = this.#feed(seq, 'event', encode, waitingEvents);
    const unsubscribe = this.#host.subscribe((event) => {
      if (passes(event)) feed.add(event);
    });
    this.#streams.set(seq, { end: () => [unsubscribe(), feed.stop()] });
  }

  /** Sends the log records kept so far, and then each new one. */
  openMonitor(seq: Unsigned64, minimum: LogLevel): void {
    const encode = ({ line }: LogRecord) => ({ Log: line.replace(/\n$/, '') });
    const feed = this.#feed(seq, 'logs', encode, waitingLogs);
    const following = this.#host.logs.follow(minimum, (record) => {
      // Don't count the line about dropped records as dropped itself, because that would trigger
      // another such line.
      if (record.text.startsWith(dropping)) feed.addOptional(record);
      else feed.add(record);
    });
    for (const record of following.replay) feed.add(record);
    this.#monitor = { seq, subscription: { end: () => [following.stop(), feed.stop()] } };
  }

  /**
   * Starts a query. It counts toward the limit immediately, because other connections with the same
   * token may send queries in the meantime.
   */
  startQuery(...request: Parameters<Agent['query']>): Promise<Query> {
    this.#startingQueries++;
    return this.#host.query(...request).finally(() => this.#startingQueries--);
  }

  /** Sends a query's acks and responses, followed by a `done` record. */
  openQuery(seq: Unsigned64, query: Query, filter: ReplyFilter): void {
    // As in Serf, allow one ack and one response per member, plus some slack for members that join
    // in the meantime.
    const limit = 2 * this.#host.members().length + 64;
    const encode = (update: QueryUpdate | undefined) => wireUpdate(update, filter);
    const feed = this.#feed(seq, 'query records', encode, limit);
    const subscription = { end: () => [query.close(), feed.stop()] };
    this.#queries.add(subscription);
    void this.#sendAnswers(query, feed).then(() => this.#queries.delete(subscription));
  }

  async #sendAnswers(query: Query, feed: Feed<QueryUpdate | undefined>): Promise<void> {
    let lastMs = Number.NEGATIVE_INFINITY;
    try {
      for await (const update of query) {
        feed.add(update);
        lastMs = performance.now();
      }
    } catch {
      // The engine failed, which the agent reports when it exits.
    }
    const delayMs = lastMs + queryEndDelayMs - performance.now();
    if (delayMs > 0) await pause(delayMs);
    feed.addAlways(undefined);
  }

  /** Stops the stream or monitor with this sequence number, if there is one. */
  stop(seq: Unsigned64): void {
    this.#streams.get(seq)?.end();
    this.#streams.delete(seq);
    if (this.#monitor?.seq !== seq) return;
    this.#monitor.subscription.end();
    this.#monitor = undefined;
  }

  stopAll(): void {
    for (const seq of this.#streams.keys()) this.stop(seq);
    if (this.#monitor !== undefined) this.stop(this.#monitor.seq);
    for (const query of this.#queries) query.end();
  }

  /** Returns the query with this number if it can still be answered. */
  pendingQuery(id: number): QueryEvent | undefined {
    const pending = this.#pendingQueries.get(id);
    return pending && performance.now() <= pending.deadlineMs ? pending.query : undefined;
  }

  #addQuery(query: QueryEvent): number {
    // Use the monotonic clock so that a system time change cannot expire a query.
    const deadlineMs = performance.now() + (query.deadline - Date.now());
    const id = ++this.#lastQueryId;
    this.#pendingQueries.set(id, { query, deadlineMs });
    this.#pendingQueries.delete(id - pendingQueryLimit);
    return id;
  }

  #feed<T>(seq: Unsigned64, what: string, bodyOf: (record: T) => object, limit: number): Feed<T> {
    return new Feed<T>({
      outbox: this.#outbox,
      header: encodeMessage({ Error: '', Seq: seq }),
      bodyOf,
      limit,
      onDropped: (count) => {
        const text = `${dropping} ${what} to ipc.client: ${this.#client} (${count} dropped)`;
        this.#host.log('WARN', text);
      },
    });
  }
}

/** `undefined` marks the end of the query (protocol/rpc §9.2). */
function wireUpdate(update: QueryUpdate | undefined, filter: ReplyFilter) {
  const payload = update?.type === 'response' ? filter(update.payload) : undefined;
  return { From: update?.from ?? '', Payload: payload, Type: update?.type ?? 'done' };
}
