import type { CallNotice } from '../../engine/protocol.js';
import type { NodeMetrics } from '../../swim/node-metrics.js';
import type { CallerMessage, ResponderMessage } from '../../wire/call-messages.js';
import { decodePipelineMessages } from '../../wire/pipeline-messages.js';
import { Batches, type BatchesHost } from './batches.js';
import { CallMetrics } from './call-metrics.js';
import { closeLimitMs } from './limits.js';
import { ReceivedRequests, type ReceivedRequestsHost } from './received-requests.js';
import type { NamedRequests } from './requests.js';
import { SentRequests, type SentRequestsHost } from './sent-requests.js';

export interface CallsHost extends BatchesHost, SentRequestsHost, ReceivedRequestsHost {
  readonly metrics: NodeMetrics;
}

/** One node's requests in both directions (protocol/wire §10.6). */
export class Calls {
  readonly sent: SentRequests;
  readonly received: ReceivedRequests;
  readonly named: NamedRequests = {
    request: (target, name, payload, options) => this.sent.send(target, name, payload, options),
    requestStream: (...args) => this.sent.stream(...args),
    onRequest: (name, responder) => this.received.add(name, responder),
    offRequest: (name) => this.received.remove(name),
  };
  readonly #batches: Batches;
  readonly #waitingForIdle: (() => void)[] = [];
  #hasEnded = false;

  constructor(host: CallsHost) {
    const callEnded = (): void => {
      if (this.#waitingForIdle.length === 0 || !this.#isIdle) return;
      for (const resolve of this.#waitingForIdle.splice(0)) resolve();
    };
    this.#batches = new Batches(host);
    this.sent = new SentRequests(
      host,
      this.#batches,
      new CallMetrics(host.metrics, 'sent'),
      callEnded,
    );
    this.received = new ReceivedRequests(
      host,
      this.#batches,
      new CallMetrics(host.metrics, 'received'),
      callEnded,
    );
  }

  /** Resolves as soon as no request is in progress. */
  async idle(): Promise<void> {
    // Whoever has awaited the last response may make another request.
    while (!this.#isIdle) await new Promise<void>((go) => this.#waitingForIdle.push(go));
  }

  handleNotice(notice: CallNotice): void {
    if (this.#hasEnded) return;
    if (notice.type === 'batchSettled') this.#batches.settle(notice.batch, notice.failure);
    else if (notice.type === 'callsBroken') this.sent.pipelineBroken(notice.node);
    else this.#receive(notice);
  }

  /**
   * Stops waiting for a member that is gone. One that has left gets time to finish its work. Even
   * for a failed one, a response may be among the notices that follow.
   */
  memberGone(member: string, status: 'left' | 'failed'): void {
    const delayMs = status === 'left' ? closeLimitMs : 0;
    this.sent.memberGone(member, `the member ${status} before it had finished`, delayMs);
    if (status === 'failed') this.received.memberFailed(member);
  }

  /** Called when the node begins to stop. What has been answered still gets to the engine. */
  close(): void {
    this.received.close();
    this.#batches.flush();
  }

  /** Ends all requests, because the node has stopped. */
  end(error: Error): void {
    this.#hasEnded = true;
    this.sent.end(error);
    this.received.end();
  }

  get #isIdle(): boolean {
    return this.sent.isIdle && this.received.isIdle;
  }

  #receive(arrival: Extract<CallNotice, { type: 'batch' }>): void {
    const fromCaller: CallerMessage[] = [];
    const fromResponder: ResponderMessage[] = [];
    // The engine has decoded the batch before, so this can't fail.
    for (const message of decodePipelineMessages(arrival.content)) {
      switch (message.type) {
        case 'call':
        case 'pull':
        case 'cancel':
        case 'wanted':
          fromCaller.push(message);
          break;
        case 'reply':
        case 'item':
        case 'end':
        case 'ask':
          fromResponder.push(message);
          break;
        default:
          throw new Error(`the engine has passed on a message of type ${message.type}`);
      }
    }
    if (fromResponder.length > 0) this.sent.receive(arrival.from, fromResponder);
    if (fromCaller.length > 0) this.received.receive(arrival, fromCaller);
  }
}
