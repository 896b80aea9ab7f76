import { maxNameBytes } from '../../wire/member-name.js';
import type { QueryMessage } from '../../wire/serf-messages.js';
import type { SerfContext } from '../context.js';
import type { QueryHandle } from '../event.js';
import type { RequestId } from '../input.js';
import type { Tags } from '../member.js';
import { SeenMessages, serfSlots } from '../seen-messages.js';
import { filtersMatch } from './query-filters.js';
import {
  conflictQuery,
  internalPrefix,
  keyOperations,
  pingQuery,
  programPrefix,
} from './query-names.js';
import type { ReceivedKeyQueries } from './received-key-queries.js';
import type { ReceivedQuery, Replies, ReplyTo } from './replies.js';
import { carriedEvent } from './targeted-event.js';

/** Maximum number of queries with the same Lamport time. */
const slotLimit = 1_024;

/**
 * Maximum number of queries awaiting a response from the application. Beyond that, the oldest is
 * evicted.
 */
const openLimit = 4_096;

/** Bits of a query's `flags`. */
export const queryFlags = {
  ackWanted: 1,
  /** The query was sent directly to each recipient and must not be rebroadcast. */
  noBroadcast: 2,
} as const;

const nanosecondsPerMs = 1e6;

/** Serf uses this prefix for every failed response, not just for key queries. */
const errorPrefix = 'failed to respond to key query: ';

export interface ReceivedQueriesParts {
  /** This node's current tags. */
  readonly tags: () => Tags;
  readonly replies: Pick<Replies, 'ack' | 'respond'>;
  readonly keys: Pick<ReceivedKeyQueries, 'answer'>;
  readonly conflicts: { answer(query: ReceivedQuery): void };
}

/**
 * Handles incoming queries, including this node's own. Each query is processed once: it is acked,
 * and then either answered internally or delivered to the application (protocol/serf §14.4, §14.5).
 */
export class ReceivedQueries {
  readonly seen: SeenMessages<number>;
  readonly #context: SerfContext;
  readonly #parts: ReceivedQueriesParts;
  /** Queries that the application can still respond to, oldest first. */
  readonly #open = new Map<QueryHandle, ReplyTo>();
  /** Recently answered queries. They are kept apart, so that they can't evict a slow one. */
  readonly #answered = new Set<QueryHandle>();
  #lastHandle: QueryHandle = 0;
  #handled = 0;

  constructor(context: SerfContext, parts: ReceivedQueriesParts) {
    this.#context = context;
    this.#parts = parts;
    this.seen = new SeenMessages<number>(context, 'query', {
      slotWeightLimit: slotLimit,
      weightLimit: serfSlots * slotLimit,
      weigh: () => 1,
      keyOf: (id) => id,
      digestOf: (id) => id,
    });
  }

  /** Number of queries addressed to this node, including its own. */
  get handled(): number {
    return this.#handled;
  }

  /** Handles a query if it is new. Returns whether to rebroadcast it. */
  take(query: QueryMessage): boolean {
    const { ltime, id, name, sourceNode } = query;
    const context = this.#context;
    // Direct queries need no deduplication. They also don't advance this node's query clock,
    // because the other members never see them, so their clocks would fall behind.
    const isDirect = (query.flags & queryFlags.noBroadcast) !== 0;
    if (!isDirect && !this.seen.witness(ltime)) return false;
    // Limit the sender's name, because it stays in memory for as long as the query is open.
    if (sourceNode.length > maxNameBytes) {
      context.refuse(`the sender name in a query is too long (${sourceNode.length} characters)`);
      return false;
    }
    if (!isDirect && !this.seen.add(ltime, id, name)) return false;
    const subject = { name: context.self, tags: this.#parts.tags() };
    if (filtersMatch(query.filters, subject, context)) this.#handle(query, isDirect);
    return !isDirect && !crashesOldAgents(query);
  }

  /**
   * Sends the application's response to a query. Only one response is allowed, and only before the
   * deadline.
   */
  respond(request: RequestId, handle: QueryHandle, payload: Uint8Array | undefined): void {
    const problem = this.#respond(handle, payload);
    const error = problem === undefined ? undefined : errorPrefix + problem;
    this.#context.emit({ type: 'done', request, error });
  }

  #respond(handle: QueryHandle, payload: Uint8Array | undefined): string | undefined {
    if (this.#answered.has(handle)) return 'response already sent';
    const replyTo = this.#open.get(handle);
    if (replyTo === undefined || this.#context.nowMs > replyTo.deadlineMs) {
      return 'response is past the deadline';
    }
    const problem = this.#parts.replies.respond(replyTo, payload);
    if (problem !== undefined) return problem;
    this.#open.delete(handle);
    this.#answered.add(handle);
    const [oldest = handle] = this.#answered;
    if (this.#answered.size > openLimit) this.#answered.delete(oldest);
    return undefined;
  }

  #handle(message: QueryMessage, isDirect: boolean): void {
    this.#handled += 1;
    const deadlineMs = this.#context.nowMs + message.timeout / nanosecondsPerMs;
    const query: ReceivedQuery = { ...message, deadlineMs, isDirect };
    if ((query.flags & queryFlags.ackWanted) !== 0) this.#parts.replies.ack(query);
    const event = carriedEvent(query.name);
    if (event !== undefined) this.#deliver(event, query);
    else if (query.name.startsWith(internalPrefix)) this.#answer(query);
    else this.#askApplication(query);
  }

  /** Delivers a targeted event. It gets an ack, but no response. */
  #deliver(name: string, { ltime, id, payload, sourceNode: from }: ReceivedQuery): void {
    const event = { type: 'user', ltime, id, name, payload, from, coalesce: false } as const;
    this.#context.emit({ type: 'event', event });
  }

  /** Answers an internal query, which concerns the cluster itself (protocol/serf §15). */
  #answer(query: ReceivedQuery): void {
    const { name, sourceNode } = query;
    const operation = keyOperations.get(name);
    if (operation !== undefined) this.#parts.keys.answer(operation, query);
    else if (name === conflictQuery) this.#parts.conflicts.answer(query);
    else if (name.startsWith(programPrefix)) this.#askApplication(query);
    else if (name !== pingQuery) {
      this.#context.refuse(`unknown internal query ${name} from ${sourceNode}`);
    }
  }

  #askApplication(received: ReceivedQuery): void {
    this.#makeRoom();
    this.#lastHandle += 1;
    const query = this.#lastHandle;
    const { name, ltime, id, address, port, sourceNode, relayFactor, deadlineMs, isDirect } =
      received;
    const replyTo = {
      name,
      ltime,
      id,
      address,
      port,
      sourceNode,
      relayFactor,
      deadlineMs,
      isDirect,
    };
    this.#open.set(query, replyTo);
    const { payload } = received;
    this.#context.emit({
      type: 'event',
      event: { type: 'query', query, ltime, id, name, payload, from: sourceNode, deadlineMs },
    });
  }

  #makeRoom(): void {
    if (this.#open.size < openLimit) return;
    for (const [handle, { deadlineMs }] of this.#open) {
      if (deadlineMs < this.#context.nowMs) this.#open.delete(handle);
    }
    const [oldest] = this.#open.keys();
    if (this.#open.size >= openLimit && oldest !== undefined) this.#open.delete(oldest);
  }
}

/**
 * Whether the query is a key change without a payload, which crashes every Serf 0.9.4 agent that
 * receives it (protocol/serf §15.1). No real agent sends one, so it is never rebroadcast.
 */
function crashesOldAgents({ name, payload }: QueryMessage): boolean {
  const operation = keyOperations.get(name);
  const isChange = operation !== undefined && operation !== 'list';
  return isChange && (payload === undefined || payload.length === 0);
}
