import { setImmediate as nextTurn } from 'node:timers/promises';
import { type Connection, ConnectionError } from '../../net/connection.js';
import { type Endpoint, sameEndpoint } from '../../wire/endpoint.js';
import {
  decodePipelineMessages,
  type EncodedMessages,
  encodeMessages,
  frameMessageLimit,
  type SerfPayload,
} from '../../wire/pipeline-messages.js';
import type { StreamOptions, StreamParts } from '../streams/exchanges.js';
import { StreamSlots } from '../streams/stream-slots.js';
import { DialedPipeline, type Failure, silenceLimitMs } from './dialed-pipeline.js';
import { helloTo } from './hello.js';
import { type Lane, sizeLimits } from './lanes.js';

/** A message for one member. */
export interface Outgoing {
  readonly node: string;
  readonly to: Endpoint;
  readonly lane: Lane;
  readonly message: SerfPayload | EncodedMessages;
  /** The timeouts of calls count from here. */
  readonly madeMs: number;
  /** The message is dropped if it hasn't been sent by this time. */
  readonly deadlineMs: number;
  /** Whether it is sent again until its deadline if it may have been lost. */
  readonly isRepeatable: boolean;
  /** Called once: when the member has acknowledged the message, or when it may have been lost. */
  readonly settle: (failure: Failure | undefined) => void;
}

/** Maximum number of outbound pipelines that carry messages. Beyond that, they take turns. */
export const dialedPipelineLimit = 256;

/** The backoff for sending messages again. */
const retryMs = { first: 25, longest: 1_000 };

/** A shorter wait isn't worth encoding the timeouts of calls again. */
const negligibleWaitMs = 10;

/** Sends messages through pipelines. */
export class Senders {
  readonly #shared: Shared;
  readonly #byLane = new Map<string, Sender>();

  /** `broken` is called when a pipeline has failed, even if no message was lost. */
  constructor(options: StreamOptions, parts: StreamParts, broken: Shared['broken']) {
    const slots = new StreamSlots({ total: dialedPipelineLimit, perHost: dialedPipelineLimit });
    this.#shared = { options, parts, slots, broken };
  }

  send(outgoing: Outgoing): void {
    const { node, to, lane } = outgoing;
    const key = `${lane} ${to.host} ${to.port} ${node}`;
    const running = this.#byLane.get(key);
    if (running !== undefined) {
      running.add(outgoing);
      return;
    }
    const { parts, slots } = this.#shared;
    const wasContended = slots.hasWaiting;
    const sender = new Sender({ node, to, lane }, this.#shared);
    this.#byLane.set(key, sender);
    sender.add(outgoing);
    parts.runInBackground(sender.run(() => this.#byLane.delete(key)));
    // Idle pipelines must give up their slots.
    if (slots.hasWaiting && !wasContended) for (const other of this.#byLane.values()) other.wake();
  }
}

interface Shared {
  readonly options: StreamOptions;
  readonly parts: StreamParts;
  readonly slots: StreamSlots;
  readonly broken: (node: string, lane: Lane) => void;
}

type Route = Pick<Outgoing, 'node' | 'to' | 'lane'>;

/**
 * Sends messages to one member in order. It opens the next pipeline only when everything on the
 * previous one has been acknowledged or has failed.
 */
class Sender {
  readonly #route: Route;
  readonly #shared: Shared;
  #queue: Outgoing[] = [];
  /** The messages that go first on the next pipeline, and why they must. */
  #again: Outgoing[] = [];
  #lastFailure: Failure | undefined;
  #retryMs = retryMs.first;
  wake = (): void => {};

  constructor(route: Route, shared: Shared) {
    this.#route = route;
    this.#shared = shared;
  }

  add(outgoing: Outgoing): void {
    this.#queue.push(outgoing);
    this.wake();
  }

  /** Calls `finished` as soon as there is neither a pipeline nor a message left. */
  async run(finished: () => void): Promise<void> {
    const { parts, slots } = this.#shared;
    while (this.#queue.length > 0) {
      await slots.run(this.#route.to.host, async () => {
        const connection = await this.#dial();
        if (connection !== undefined) await this.#sendThrough(connection);
      });
      if (this.#again.length === 0) continue;
      this.#queue = [...this.#again.splice(0), ...this.#queue];
      await new Promise<void>((go) => parts.world.at(parts.world.nowMs() + this.#retryMs, go));
      this.#retryMs = Math.min(retryMs.longest, 2 * this.#retryMs);
    }
    finished();
  }

  async #dial(): Promise<Connection | undefined> {
    this.#dropExpired();
    const waiting = this.#queue.length;
    if (waiting === 0) return undefined;
    try {
      return await this.#shared.parts.world.dial(this.#route.to, silenceLimitMs);
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      // Messages that were added during an attempt that timed out get one of their own.
      const count = error.code === 'ETIMEDOUT' ? waiting : this.#queue.length;
      this.#settle(this.#queue.splice(0, count), { reason: error.message, fate: 'unsent' });
      return undefined;
    }
  }

  async #sendThrough(connection: Connection): Promise<void> {
    const { options, parts, slots, broken } = this.#shared;
    const { node, lane } = this.#route;
    const pipeline = new DialedPipeline(connection, helloTo(node, 'messages', options), {
      ...parts,
      seal: options.seal,
      closing: () => this.wake(),
    });
    // After a move, the member takes a pipeline that names the old address for an impostor's.
    const own = options.own();
    const mayGoOn = () => pipeline.isOpen && !slots.hasWaiting && sameEndpoint(own, options.own());
    do {
      await this.#sendFrame(pipeline);
      if (this.#queue.length === 0 && mayGoOn()) {
        await new Promise<void>((resolve) => {
          this.wake = resolve;
        });
      }
      // Everything that becomes ready in this turn of the event loop shares the next frame.
      await nextTurn();
    } while (mayGoOn());
    await pipeline.close();
    if (pipeline.hasFailed) broken(node, lane);
  }

  async #sendFrame(pipeline: DialedPipeline): Promise<void> {
    this.#dropExpired();
    let taken = 0;
    let count = 0;
    let bytes = 0;
    for (const { message } of this.#queue) {
      count += message.type === 'encoded' ? message.count : 1;
      // The receiver would have to copy large payloads that share a frame.
      if (count > frameMessageLimit || bytes > sizeLimits.smallBytes) break;
      taken += 1;
      bytes += message.payload.length;
    }
    if (taken === 0) return;
    const batch = this.#queue.splice(0, taken);
    const nowMs = this.#shared.parts.world.nowMs();
    const messages = batch.map((outgoing) => afterWaiting(outgoing, nowMs));
    await pipeline.send(messages, (failure) => this.#settle(batch, failure));
  }

  #settle(messages: readonly Outgoing[], failure: Failure | undefined): void {
    this.#lastFailure = failure;
    if (failure === undefined) this.#retryMs = retryMs.first;
    for (const outgoing of messages) {
      if (failure !== undefined && outgoing.isRepeatable) this.#again.push(outgoing);
      else outgoing.settle(failure);
    }
  }

  #dropExpired(): void {
    const nowMs = this.#shared.parts.world.nowMs();
    const expired = this.#queue.filter(({ deadlineMs }) => deadlineMs <= nowMs);
    if (expired.length === 0) return;
    this.#queue = this.#queue.filter(({ deadlineMs }) => deadlineMs > nowMs);
    const cause = this.#lastFailure === undefined ? '' : `: ${this.#lastFailure.reason}`;
    const reason = `it could not be sent in time${cause}`;
    for (const { settle, isRepeatable } of expired)
      settle({ reason, fate: isRepeatable ? 'unacknowledged' : 'unsent' });
  }
}

/** A call's timeout must not include the time that it has spent on this node. */
function afterWaiting({ message, lane, madeMs }: Outgoing, nowMs: number): Outgoing['message'] {
  const waitedMs = Math.floor(nowMs - madeMs);
  if (lane !== 'calls' || waitedMs < negligibleWaitMs) return message;
  return encodeMessages(
    decodePipelineMessages(message.payload).map((each) =>
      each.type === 'call' ? { ...each, timeoutMs: Math.max(0, each.timeoutMs - waitedMs) } : each,
    ),
  );
}
