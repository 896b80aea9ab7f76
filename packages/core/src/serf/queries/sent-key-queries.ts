import { encodeSerfMessage, readMessage } from '../../wire/serf-codec.js';
import { type KeyResponse, serfMessageType } from '../../wire/serf-messages.js';
import type { SerfContext } from '../context.js';
import type { KeyOperation, RequestId, SerfInput } from '../input.js';
import type { KeyReport } from '../output.js';
import { keyQueries, maxInternalResponseBytes } from './query-names.js';
import { internalQuery, type QuerySink, type SentQueries } from './sent-queries.js';

type KeyRequest = Extract<SerfInput, { type: 'keys' }>;

/** Maximum number of queued key operations. Each one takes seconds. */
const waitingLimit = 64;

/**
 * Asks all members to change or list their keys and aggregates the responses (protocol/serf §15.3).
 * Changes run serially, so that members have applied one before the next arrives. Listings can run
 * concurrently.
 */
export class SentKeyQueries {
  readonly #context: SerfContext;
  readonly #queries: SentQueries;
  readonly #waiting: KeyRequest[] = [];
  #runningChanges = 0;
  #runningLists = 0;

  constructor(context: SerfContext, queries: SentQueries) {
    this.#context = context;
    this.#queries = queries;
  }

  request(request: KeyRequest): void {
    if (this.#waiting.length >= waitingLimit) {
      const error = `too many pending key operations (limit: ${waitingLimit})`;
      this.#context.emit({ type: 'done', request: request.request, error });
      return;
    }
    this.#waiting.push(request);
    this.#runNext();
  }

  #runNext(): void {
    for (;;) {
      const [first] = this.#waiting;
      if (first === undefined || this.#runningChanges > 0) return;
      if (first.operation !== 'list' && this.#runningLists > 0) return;
      this.#waiting.shift();
      this.#run(first);
    }
  }

  #run({ request, operation, key = new Uint8Array(), relayFactor }: KeyRequest): void {
    this.#count(operation, 1);
    const payload = encodeSerfMessage({ type: 'keyRequest', key });
    const query = internalQuery(keyQueries[operation], payload, relayFactor);
    const error = this.#queries.start(query, this.#sink(request, operation));
    if (error === undefined) return;
    this.#context.emit({ type: 'done', request, error });
    this.#count(operation, -1);
  }

  #sink(request: RequestId, operation: KeyOperation): QuerySink {
    const tally = new KeyTally(this.#context.swim.aliveCount);
    const sink: QuerySink = {
      response: (from, payload) => {
        tally.add(from, payload);
        if (tally.isComplete) this.#queries.stop(sink);
      },
      done: () => {
        this.#context.emit({ type: 'keysDone', request, report: tally.report });
        this.#count(operation, -1);
        this.#runNext();
      },
    };
    return sink;
  }

  #count(operation: KeyOperation, change: 1 | -1): void {
    if (operation === 'list') this.#runningLists += change;
    else this.#runningChanges += change;
  }
}

/** Aggregates the members' responses. */
class KeyTally {
  readonly #numNodes: number;
  #numResponses = 0;
  #numErrors = 0;
  readonly #messages = new Map<string, string>();
  readonly #keys = new Map<string, number>();
  readonly #primaryKeys = new Map<string, number>();

  constructor(numNodes: number) {
    this.#numNodes = numNodes;
  }

  get isComplete(): boolean {
    return this.#numResponses === this.#numNodes;
  }

  add(from: string, payload: Uint8Array | undefined): void {
    this.#numResponses += 1;
    const response = readResponse(payload);
    if (typeof response === 'string') {
      this.#numErrors += 1;
      this.#messages.set(from, response);
      return;
    }
    const { result, message, keys = [], primaryKey } = response;
    if (!result) this.#numErrors += 1;
    if (!result || message !== '') this.#messages.set(from, message);
    for (const key of keys) this.#keys.set(key, (this.#keys.get(key) ?? 0) + 1);
    this.#primaryKeys.set(primaryKey, (this.#primaryKeys.get(primaryKey) ?? 0) + 1);
  }

  get report(): KeyReport {
    return {
      numNodes: this.#numNodes,
      numResponses: this.#numResponses,
      numErrors: this.#numErrors,
      messages: this.#messages,
      keys: this.#keys,
      primaryKeys: this.#primaryKeys,
    };
  }
}

/** Decodes a member's response, or returns the error in Serf's wording. */
function readResponse(payload: Uint8Array = new Uint8Array()): KeyResponse | string {
  if (payload[0] !== serfMessageType.keyResponse) {
    return `Invalid key query response type: ${payload[0] ?? 'none'}`;
  }
  if (payload.length > maxInternalResponseBytes) {
    return `Failed to decode key query response: ${payload.length} bytes do not fit into a packet`;
  }
  const message = readMessage(payload);
  if ('type' in message && message.type === 'keyResponse') return message;
  const reason = 'type' in message ? `unexpected ${message.type}` : message.message;
  return `Failed to decode key query response: ${reason}`;
}
