import { randomInt } from 'node:crypto';
import { printable } from '../common/printable.js';
import { after, type Timer } from '../common/timer.js';
import type { CallCommand, CallNotice } from '../engine/protocol.js';
import type { SerfMember } from '../serf/member.js';
import { callLimitBytes } from '../wire/pipeline-messages.js';
import { utf8Length, utf8Text } from '../wire/utf8.js';
import { badArgument, payloadOf, refuseUnknown, textOf } from './arguments.js';
import { RequestError } from './cluster-error.js';
import { type Json, type Payload, QueryResponse, withJson } from './cluster-events.js';
import { reasonLimit } from './received-requests.js';

/** Options for `Cluster.request`. */
export interface RequestOptions {
  /** How long to wait for the response, in milliseconds. Default: 5,000. */
  readonly timeoutMs?: number;
  /** Stops waiting; the request rejects with the signal's reason. The responder may still run. */
  readonly signal?: AbortSignal;
}

export interface SentRequestsHost {
  member(name: string): SerfMember | undefined;
  /** Throws a ClusterError if the node has stopped. */
  call(command: Extract<CallCommand, { type: 'call' }>): void;
}

/** How long a closing member keeps answering the requests that it has already received. */
export const closeLimitMs = 5_000;

const defaultTimeoutMs = 5_000;

/** The longest timeout that the responder is told. It is about 25 days. */
const maxSentTimeoutMs = 2 ** 31;

/** Maximum number of requests that wait for a response. Additional ones are refused. */
const pendingLimit = 1_024;

/** IDs are random, so that a member can't respond for another one, or to an earlier process. */
const idLimit = 2 ** 48 - 1;

interface Pending {
  readonly member: string;
  readonly name: string;
  readonly timeoutMs: number;
  readonly deadline: number;
  readonly timeout: Timer;
  /** Set once the member has left or failed. */
  departure: { readonly reason: string; readonly timer: Timer } | undefined;
  readonly stopListening: (() => void) | undefined;
  readonly resolve: (response: QueryResponse) => void;
  readonly reject: (error: unknown) => void;
}

/** Sends this node's requests, and waits for their responses. */
export class SentRequests {
  readonly #host: SentRequestsHost;
  readonly #pending = new Map<number, Pending>();
  readonly #waitingForIdle: (() => void)[] = [];

  constructor(host: SentRequestsHost) {
    this.#host = host;
  }

  get isIdle(): boolean {
    return this.#pending.size === 0;
  }

  /** Resolves as soon as no request is waiting for its response. */
  async idle(): Promise<void> {
    if (!this.isIdle) await new Promise<void>((resolve) => this.#waitingForIdle.push(resolve));
  }

  /** See `Cluster.request`. */
  send(
    member: string,
    name: string,
    given?: Payload | Json,
    options: RequestOptions = {},
  ): Promise<QueryResponse> {
    return new Promise((resolve, reject) => {
      refuseUnknown(options, { timeoutMs: true, signal: true }, 'options');
      const { timeoutMs = defaultTimeoutMs, signal } = options;
      if (!(typeof timeoutMs === 'number' && timeoutMs > 0))
        throw badArgument(`timeoutMs must be a positive number, got ${String(timeoutMs)}`);
      const payload = payloadOf(withJson(given));
      this.#check(textOf(member, 'member'), textOf(name, 'name'), payload);
      signal?.throwIfAborted();

      const id = randomInt(idLimit);
      const deadline = Date.now() + Math.min(timeoutMs, maxSentTimeoutMs);
      this.#host.call({ type: 'call', id, node: member, name, payload, deadline });
      this.#pending.set(id, {
        member,
        name,
        timeoutMs,
        deadline,
        // If this thread was blocked, the response may be waiting to be read.
        timeout: after(timeoutMs, () => setImmediate(() => this.#timeOut(id))),
        departure: undefined,
        stopListening: signal && this.#rejectOnAbort(id, signal),
        resolve,
        reject,
      });
    });
  }

  handleNotice(notice: Exclude<CallNotice, { type: 'call' }>): void {
    const { id } = notice;
    const pending = this.#pending.get(id);
    if (pending === undefined) return;
    if (notice.type === 'callFailed') {
      if (Date.now() >= pending.deadline - 1) this.#timeOut(id);
      else this.#fail(id, 'UNREACHABLE', notice.reason);
      return;
    }
    const { from, outcome, payload } = notice;
    if (from !== pending.member) return;
    if (outcome === 'ok') this.#take(id)?.resolve(new QueryResponse({ from, payload }));
    else this.#fail(id, outcome, payload ? utf8Text(payload.subarray(0, 3 * reasonLimit)) : '');
  }

  /**
   * Stops waiting for a member that is gone. One that has left gets time to finish its work. Even
   * for a failed one, a response may be among the notices that follow.
   */
  memberGone(member: string, status: 'left' | 'failed'): void {
    for (const [id, pending] of this.#pending) {
      if (pending.member !== member || pending.departure !== undefined) continue;
      const delayMs = status === 'left' ? closeLimitMs : 0;
      const reason = `the member ${status} before it responded`;
      const timer = after(delayMs, () => this.#fail(id, 'UNREACHABLE', reason));
      pending.departure = { reason, timer };
    }
  }

  /** Rejects all requests, because the node has stopped. */
  end(error: Error): void {
    for (const id of this.#pending.keys()) this.#take(id)?.reject(error);
  }

  #check(member: string, name: string, payload: Uint8Array | undefined): void {
    const failed = (code: RequestError['code'], reason: string) =>
      requestError({ member, name }, code, reason);
    const status = this.#host.member(member)?.status;
    if (status === undefined) throw failed('UNKNOWN_MEMBER', 'there is no such member');
    if (status !== 'alive') throw failed('UNREACHABLE', `the member's status is '${status}'`);
    if (utf8Length(name) + (payload?.length ?? 0) > callLimitBytes)
      throw failed('REFUSED', `its name and payload exceed the limit of ${callLimitBytes} bytes`);
    if (this.#pending.size >= pendingLimit)
      throw failed('REFUSED', `${pendingLimit} other requests are waiting for a response`);
  }

  #rejectOnAbort(id: number, signal: AbortSignal): () => void {
    const abort = () => this.#take(id)?.reject(signal.reason);
    signal.addEventListener('abort', abort);
    return () => signal.removeEventListener('abort', abort);
  }

  #timeOut(id: number): void {
    const pending = this.#pending.get(id);
    if (pending === undefined) return;
    if (pending.departure === undefined)
      this.#fail(id, 'TIMEOUT', `no response within ${pending.timeoutMs} ms`);
    else this.#fail(id, 'UNREACHABLE', pending.departure.reason);
  }

  #fail(id: number, code: RequestError['code'], reason: string): void {
    const pending = this.#take(id);
    pending?.reject(requestError(pending, code, reason));
  }

  /** Removes a request. The caller settles it. */
  #take(id: number): Pending | undefined {
    const pending = this.#pending.get(id);
    this.#pending.delete(id);
    pending?.timeout.cancel();
    pending?.departure?.timer.cancel();
    pending?.stopListening?.();
    if (this.isIdle) for (const resolve of this.#waitingForIdle.splice(0)) resolve();
    return pending;
  }
}

function requestError(
  { member, name }: Pick<Pending, 'member' | 'name'>,
  code: RequestError['code'],
  reason: string,
): RequestError {
  const text = `request '${name}' to '${member}' failed: ${reason.slice(0, reasonLimit)}`;
  return new RequestError(code, member, printable(text));
}
