import { setImmediate as nextTurn } from 'node:timers/promises';
import { type Connection, ConnectionError } from '../../net/connection.js';
import type { Endpoint } from '../../wire/endpoint.js';
import { type DialerMessage, frameMessageLimit } from '../../wire/pipeline-messages.js';
import type { StreamOptions, StreamParts } from '../streams/exchanges.js';
import { StreamSlots } from '../streams/stream-slots.js';
import { DialedPipeline, type Failure, silenceLimitMs } from './dialed-pipeline.js';
import { helloTo } from './hello.js';

/** A message for one member. */
export interface Outgoing {
  readonly node: string;
  readonly to: Endpoint;
  /** The timeout of a call counts from now. */
  readonly message: DialerMessage;
  /** The message is dropped if it hasn't been sent by this time. */
  readonly deadlineMs: number;
  /** Called once: when the member has acknowledged the message, or when it may have been lost. */
  readonly settle: (failure: Failure | undefined) => void;
}

/** Maximum number of outbound pipelines that carry messages. Beyond that, they take turns. */
export const dialedPipelineLimit = 256;

/** The upper ends of the size classes, apart from the last. */
export const sizeLimits = { smallBytes: 16 * 1_024, mediumBytes: 128 * 1_024 };

/** No message is added to a frame that has reached this size. */
const frameBytes = 64 * 1_024;

/** Sends messages through pipelines. No message is ever sent twice. */
export class Senders {
  readonly #shared: Shared;
  readonly #byLane = new Map<string, Sender>();

  constructor(options: StreamOptions, parts: StreamParts) {
    const slots = new StreamSlots({ total: dialedPipelineLimit, perHost: dialedPipelineLimit });
    this.#shared = { options, parts, slots };
  }

  send(outgoing: Outgoing): void {
    const { node, to, message } = outgoing;
    const lane = `${laneOf(message)} ${to.host} ${to.port} ${node}`;
    const running = this.#byLane.get(lane);
    if (running !== undefined) {
      running.add(outgoing);
      return;
    }
    const { parts, slots } = this.#shared;
    const wasContended = slots.hasWaiting;
    const sender = new Sender(node, to, this.#shared);
    this.#byLane.set(lane, sender);
    sender.add(outgoing);
    parts.runInBackground(sender.run(() => this.#byLane.delete(lane)));
    // Idle pipelines must give up their slots.
    if (slots.hasWaiting && !wasContended) for (const other of this.#byLane.values()) other.wake();
  }
}

/** The size of a message, without its framing. */
export function sizeOf(message: DialerMessage): number {
  return (message.payload?.length ?? 0) + (message.type === 'call' ? message.name.length : 0);
}

/**
 * Each lane has its own pipeline to a member, so that neither a file transfer nor a backlog of calls
 * delays the renewal of a lease. Calls of all sizes share one, because they must stay in order.
 */
function laneOf(message: DialerMessage): 'requests' | 'queries' | 'medium' | 'large' {
  if (message.type === 'call') return 'requests';
  const bytes = sizeOf(message);
  if (bytes > sizeLimits.mediumBytes) return 'large';
  if (bytes > sizeLimits.smallBytes) return 'medium';
  return message.type === 'reply' ? 'requests' : 'queries';
}

interface Shared {
  readonly options: StreamOptions;
  readonly parts: StreamParts;
  readonly slots: StreamSlots;
}

interface Queued extends Outgoing {
  readonly queuedMs: number;
}

/**
 * Sends messages to one member in order. It opens the next pipeline only when everything on the
 * previous one has been acknowledged or has failed.
 */
class Sender {
  readonly #node: string;
  readonly #to: Endpoint;
  readonly #shared: Shared;
  #queue: Queued[] = [];
  wake = (): void => {};

  constructor(node: string, to: Endpoint, shared: Shared) {
    this.#node = node;
    this.#to = to;
    this.#shared = shared;
  }

  add({ node, to, message, deadlineMs, settle }: Outgoing): void {
    const queuedMs = this.#shared.parts.world.nowMs();
    this.#queue.push({ node, to, message, deadlineMs, settle, queuedMs });
    this.wake();
  }

  /** Calls `finished` as soon as there is neither a pipeline nor a message left. */
  async run(finished: () => void): Promise<void> {
    while (this.#queue.length > 0) {
      await this.#shared.slots.run(this.#to.host, async () => {
        const connection = await this.#dial();
        if (connection !== undefined) await this.#sendThrough(connection);
      });
    }
    finished();
  }

  async #dial(): Promise<Connection | undefined> {
    this.#dropExpired();
    const waiting = this.#queue.length;
    if (waiting === 0) return undefined;
    try {
      return await this.#shared.parts.world.dial(this.#to, silenceLimitMs);
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      // Messages that were added during an attempt that timed out get one of their own.
      const count = error.code === 'ETIMEDOUT' ? waiting : this.#queue.length;
      fail(this.#queue.splice(0, count), error.message);
      return undefined;
    }
  }

  async #sendThrough(connection: Connection): Promise<void> {
    const { options, parts, slots } = this.#shared;
    const pipeline = new DialedPipeline(connection, helloTo(this.#node, 'messages', options), {
      ...parts,
      seal: options.seal,
      closing: () => this.wake(),
    });
    const mayGoOn = () => pipeline.isOpen && !slots.hasWaiting;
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
  }

  async #sendFrame(pipeline: DialedPipeline): Promise<void> {
    this.#dropExpired();
    let count = 0;
    let bytes = 0;
    for (const { message } of this.#queue) {
      if (count === frameMessageLimit || bytes >= frameBytes) break;
      count += 1;
      bytes += sizeOf(message);
    }
    if (count === 0) return;
    const batch = this.#queue.splice(0, count);
    const nowMs = this.#shared.parts.world.nowMs();
    const messages = batch.map(({ message, queuedMs }) => afterWaiting(message, nowMs - queuedMs));
    await pipeline.send(messages, (failure) => {
      for (const { settle } of batch) settle(failure);
    });
  }

  #dropExpired(): void {
    const nowMs = this.#shared.parts.world.nowMs();
    const expired = this.#queue.filter(({ deadlineMs }) => deadlineMs <= nowMs);
    if (expired.length === 0) return;
    this.#queue = this.#queue.filter(({ deadlineMs }) => deadlineMs > nowMs);
    fail(expired, 'it could not be sent in time');
  }
}

/** A call's timeout must not include the time that it has spent in the queue. */
function afterWaiting(message: DialerMessage, waitedMs: number): DialerMessage {
  if (message.type !== 'call' || waitedMs < 1) return message;
  return { ...message, timeoutMs: Math.max(0, message.timeoutMs - Math.floor(waitedMs)) };
}

function fail(messages: readonly Outgoing[], reason: string): void {
  for (const { settle } of messages) settle({ reason, wasIgnored: false });
}
