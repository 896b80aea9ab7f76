import { joinHostPort } from '../common/host-port.js';
import { printable } from '../common/printable.js';
import type { Endpoint } from '../wire/endpoint.js';
import { freeBytes } from '../wire/free-bytes.js';
import type { DialerMessage } from '../wire/pipeline-messages.js';
import { serfMessageType } from '../wire/serf-messages.js';
import { type Senders, sizeOf } from './pipelines/senders.js';
import type { DialedStreams } from './streams/dialed-streams.js';
import { isStreamFailure, type StreamParts } from './streams/exchanges.js';

/** A message for one member, to be sent over TCP. */
export interface OutgoingMessage {
  readonly node: string;
  readonly to: Endpoint;
  /** The payload of a reply or a query response is freed after sending. */
  readonly message: DialerMessage;
  /** The message is useless after this time. */
  readonly deadlineMs: number;
  /** Called if the message may have been lost. Without it, that is logged. */
  readonly failed?: ((reason: string) => void) | undefined;
}

export interface OutgoingMessagesParts extends StreamParts {
  readonly senders: Senders;
  readonly dialed: Pick<DialedStreams, 'sendUser'>;
  /** Whether the member at this address is known to run tserf. */
  readonly isTserf: (node: string, at: Endpoint) => boolean;
}

/** The messages that are queued or not acknowledged yet, either for one host or in total. */
interface Load {
  messages: number;
  bytes: number;
}

/** At these limits, messages are rejected. */
const limits = { messages: 16_384, bytes: 64 * 1_024 * 1_024 } satisfies Load;

/** The per-host limits are lower, so that one slow receiver can't starve the others. */
const perHostLimits = { messages: 8_192, bytes: 32 * 1_024 * 1_024 } satisfies Load;

/**
 * How long a message may wait to be sent. The deadline of a response comes from its receiver, which
 * could otherwise tie up the queue for hours.
 */
const maxWaitMs = 60_000;

/**
 * Sends messages over TCP: through a pipeline, or on a stream of their own to a member that may be
 * running Serf. It bounds the backlog, and logs and counts the outcomes.
 */
export class OutgoingMessages {
  readonly #parts: OutgoingMessagesParts;
  readonly #all: Load = { messages: 0, bytes: 0 };
  readonly #byHost = new Map<string, Load>();
  readonly #waitingForEmpty: (() => void)[] = [];
  #isClosed = false;

  constructor(parts: OutgoingMessagesParts) {
    this.#parts = parts;
  }

  send(outgoing: OutgoingMessage): void {
    const { node, to, message } = outgoing;
    const { world, metrics, senders, isTserf, runInBackground } = this.#parts;
    const bytes = sizeOf(message);
    if (!this.hasRoom(to, bytes)) {
      metrics.add('dropped_user_streams');
      this.#fail(outgoing, bytes, 'too many other messages are being sent');
      return;
    }
    this.#reserve(to.host, bytes);
    const deadlineMs = Math.min(outgoing.deadlineMs, world.nowMs() + maxWaitMs);
    const settle = (reason: string | undefined) => this.#settle(outgoing, bytes, reason);
    if (message.type === 'serf' && !isTserf(node, to)) {
      runInBackground(this.#sendAlone(to, message.payload, deadlineMs).then(settle));
      return;
    }
    senders.send({
      node,
      to,
      message,
      deadlineMs,
      // A call always tries a pipeline, because a tserf member with full tags looks like a Serf
      // member. A real Serf member ignores it, and the call then times out.
      settle: (failure) =>
        settle(failure?.wasIgnored && !isTserf(node, to) ? undefined : failure?.reason),
    });
  }

  /** Whether a message of this size would be accepted now. */
  hasRoom({ host }: Endpoint, bytes: number): boolean {
    return fits(bytes, this.#all, limits) && fits(bytes, this.#loadOf(host), perHostLimits);
  }

  /** Resolves once no message is left, because each has arrived or failed. */
  async emptied(): Promise<void> {
    if (this.#all.messages > 0) await new Promise<void>((done) => this.#waitingForEmpty.push(done));
  }

  /** Called when the node stops. The messages that this cancels aren't reported as failures. */
  close(): void {
    this.#isClosed = true;
  }

  /** Resolves to the reason if the message may have been lost. */
  async #sendAlone(to: Endpoint, message: Uint8Array, deadlineMs: number) {
    try {
      await this.#parts.dialed.sendUser(to, message, deadlineMs);
      return undefined;
    } catch (error) {
      if (!isStreamFailure(error)) throw error;
      return error.message;
    }
  }

  #settle(outgoing: OutgoingMessage, bytes: number, reason: string | undefined): void {
    const { to, message } = outgoing;
    this.#release(to.host, bytes);
    this.#parts.metrics.add(reason === undefined ? 'sent_user_streams' : 'failed_user_streams');
    if (reason !== undefined) this.#fail(outgoing, bytes, reason);
    else if (hasOneReceiver(message)) freeBytes(message.payload);
  }

  #fail({ node, to, failed }: OutgoingMessage, bytes: number, reason: string): void {
    if (this.#isClosed) return;
    const where = `${printable(node)} (${joinHostPort(to.host, to.port)})`;
    const text = `serf: Failed to send ${bytes} bytes to ${where} by stream: ${reason}`;
    if (failed === undefined) this.#parts.log.write({ level: 'WARN', text, limit: 'user stream' });
    else failed(reason);
  }

  #loadOf(host: string): Load {
    return this.#byHost.get(host) ?? { messages: 0, bytes: 0 };
  }

  #reserve(host: string, bytes: number): void {
    const hostLoad = this.#loadOf(host);
    this.#byHost.set(host, hostLoad);
    for (const load of [this.#all, hostLoad]) {
      load.messages += 1;
      load.bytes += bytes;
    }
  }

  #release(host: string, bytes: number): void {
    const hostLoad = this.#byHost.get(host);
    if (hostLoad === undefined) throw new Error(`no message to ${host} is in flight`);
    for (const load of [this.#all, hostLoad]) {
      load.messages -= 1;
      load.bytes -= bytes;
    }
    if (hostLoad.messages === 0) this.#byHost.delete(host);
    if (this.#all.messages === 0) for (const done of this.#waitingForEmpty.splice(0)) done();
  }
}

function fits(more: number, { messages, bytes }: Load, limit: Load): boolean {
  return messages < limit.messages && bytes + more <= limit.bytes;
}

/** The same query may still have to be sent to other members. */
function hasOneReceiver({ type, payload }: DialerMessage): boolean {
  return type === 'reply' || (type === 'serf' && payload[0] === serfMessageType.queryResponse);
}
