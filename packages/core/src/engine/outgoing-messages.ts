import { joinHostPort } from '../common/host-port.js';
import { printable } from '../common/printable.js';
import type { Endpoint } from '../wire/endpoint.js';
import { freeBytes } from '../wire/free-bytes.js';
import type { EncodedMessages } from '../wire/pipeline-messages.js';
import { serfMessageType } from '../wire/serf-messages.js';
import type { Failure } from './pipelines/dialed-pipeline.js';
import { laneFor } from './pipelines/lanes.js';
import type { Outgoing, Senders } from './pipelines/senders.js';
import type { BatchFailure } from './protocol.js';
import type { DialedStreams } from './streams/dialed-streams.js';
import { isStreamFailure, type StreamParts } from './streams/exchanges.js';

type Target = Pick<Outgoing, 'node' | 'to' | 'deadlineMs'>;

export interface OutgoingMessagesParts extends StreamParts {
  readonly senders: Senders;
  readonly dialed: Pick<DialedStreams, 'sendUser'>;
  /** Whether the member at this address is known to run tserf. */
  readonly isTserf: (node: string, at: Endpoint) => boolean;
}

/** The Serf messages that are queued or not acknowledged yet, either for one host or in total. */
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
 * running Serf. It bounds the backlog of Serf messages, and logs and counts the outcomes.
 */
export class OutgoingMessages {
  readonly #parts: OutgoingMessagesParts;
  readonly #all: Load = { messages: 0, bytes: 0 };
  readonly #byHost = new Map<string, Load>();
  readonly #waitingForEmpty: (() => void)[] = [];
  /** The number of batches that are queued or not acknowledged yet. */
  #batches = 0;
  #isClosed = false;

  constructor(parts: OutgoingMessagesParts) {
    this.#parts = parts;
  }

  /** A query response is freed after sending. */
  sendSerf(target: Target, payload: Uint8Array): void {
    const { node, to } = target;
    const { world, metrics, senders, isTserf, runInBackground } = this.#parts;
    const bytes = payload.length;
    if (!fits(bytes, this.#all, limits) || !fits(bytes, this.#loadOf(to.host), perHostLimits)) {
      metrics.add('dropped_user_streams');
      this.#logFailure(target, bytes, 'too many other messages are being sent');
      return;
    }
    this.#reserve(to.host, bytes);
    const madeMs = world.nowMs();
    const deadlineMs = Math.min(target.deadlineMs, madeMs + maxWaitMs);
    const settle = (reason: string | undefined): void => {
      this.#release(to.host, bytes);
      this.#count(1, reason === undefined);
      if (reason !== undefined) this.#logFailure(target, bytes, reason);
      // The same query may still have to be sent to other members.
      else if (payload[0] === serfMessageType.queryResponse) freeBytes(payload);
    };
    if (!isTserf(node, to)) {
      runInBackground(this.#sendAlone(to, payload, deadlineMs).then(settle));
      return;
    }
    senders.send({
      node,
      to,
      lane: laneFor(bytes, 'queries'),
      message: { type: 'serf', payload },
      madeMs,
      deadlineMs,
      isRepeatable: false,
      settle: (failure) => settle(failure?.reason),
    });
  }

  /**
   * Sends the messages of calls, and frees them. The application's thread limits them for each
   * member. They always try a pipeline, because a tserf member with full tags looks like a Serf
   * member. A real Serf member ignores it, and the calls then time out.
   */
  sendBatch(
    route: Target & Pick<Outgoing, 'lane' | 'madeMs'>,
    message: EncodedMessages,
    settled: (failure?: BatchFailure) => void,
  ): void {
    const { node, to, lane, madeMs } = route;
    const { world, senders, isTserf } = this.#parts;
    const deadlineMs = Math.min(route.deadlineMs, world.nowMs() + maxWaitMs);
    // A call must never run twice. What a responder sends is recognized if it arrives again.
    const isRepeatable = lane !== 'calls';
    // A caller reports its own failures, and the network is not to blame for a late response.
    const isLogged = isRepeatable && deadlineMs > world.nowMs();
    const settle = (failure: Failure | undefined): void => {
      const isLost = failure !== undefined && (failure.fate !== 'ignored' || isTserf(node, to));
      this.#batches -= 1;
      this.#count(message.count, !isLost);
      if (failure === undefined) freeBytes(message.payload);
      if (!isLost) settled();
      else if (!this.#isClosed) {
        if (isLogged) this.#logFailure(route, message.payload.length, failure.reason);
        settled({ reason: failure.reason, mayHaveArrived: failure.fate !== 'unsent' });
      }
    };
    this.#batches += 1;
    senders.send({ node, to, lane, message, madeMs, deadlineMs, isRepeatable, settle });
  }

  /** Resolves once no message is left, because each has arrived or failed. */
  async emptied(): Promise<void> {
    if (!this.#isEmpty) await new Promise<void>((done) => this.#waitingForEmpty.push(done));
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

  get #isEmpty(): boolean {
    return this.#all.messages + this.#batches === 0;
  }

  #count(messages: number, hasArrived: boolean): void {
    this.#parts.metrics.add(hasArrived ? 'sent_user_streams' : 'failed_user_streams', messages);
    if (this.#isEmpty) for (const done of this.#waitingForEmpty.splice(0)) done();
  }

  #logFailure({ node, to }: Target, bytes: number, reason: string): void {
    if (this.#isClosed) return;
    const where = `${printable(node)} (${joinHostPort(to.host, to.port)})`;
    const text = `serf: Failed to send ${bytes} bytes to ${where} by stream: ${reason}`;
    this.#parts.log.write({ level: 'WARN', text, limit: 'user stream' });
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
  }
}

function fits(more: number, { messages, bytes }: Load, limit: Load): boolean {
  return messages < limit.messages && bytes + more <= limit.bytes;
}
