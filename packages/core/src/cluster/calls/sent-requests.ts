import type { SerfMember } from '../../serf/member.js';
import { callLimitBytes, type ResponderMessage } from '../../wire/call-messages.js';
import { utf8Length } from '../../wire/utf8.js';
import { badArgument, borrowedPayloadOf, refuseUnknown, textOf } from '../arguments.js';
import { type Json, type Payload, QueryResponse, withJson } from '../cluster-events.js';
import type { Batches } from './batches.js';
import { Callee, type Reader, requestError, type SentCall } from './callee.js';
import { ReceivedItems } from './received-items.js';

/** Options for `Cluster.request` and `Cluster.requestStream`. */
export interface RequestOptions {
  /** How long to wait for the response, or for each item, in milliseconds. Default: 5,000. */
  readonly timeoutMs?: number;
  /** Stops waiting, and aborts the responder's signal. The request rejects with the reason. */
  readonly signal?: AbortSignal;
}

/** An option for tserf's own requests, which may go to a member that is leaving. */
export const reachesLeaving = Symbol('reachesLeaving');

export interface SentRequestsHost {
  member(name: string): SerfMember | undefined;
  /** Throws a ClusterError if the node has stopped. */
  assertRunning(): void;
}

const defaultTimeoutMs = 5_000;

const knownOptions = { timeoutMs: true, signal: true };

/** Checks this node's requests, and passes each to the `Callee` for its member. */
export class SentRequests {
  readonly #host: SentRequestsHost;
  readonly #batches: Batches;
  readonly #callEnded: () => void;
  /** Only the members with which something is in progress. */
  readonly #callees = new Map<string, Callee>();

  constructor(host: SentRequestsHost, batches: Batches, callEnded: () => void) {
    this.#host = host;
    this.#batches = batches;
    this.#callEnded = callEnded;
  }

  get isIdle(): boolean {
    return this.#callees.values().every(({ isIdle }) => isIdle);
  }

  /** See `Cluster.request`. */
  send(
    member: string,
    name: string,
    payload?: Payload | Json,
    options: RequestOptions = {},
  ): Promise<QueryResponse> {
    return new Promise((resolve, reject) => {
      this.#start(member, name, payload, options, {
        respond: (response) => resolve(new QueryResponse({ from: member, payload: response })),
        fail: reject,
      });
    });
  }

  /** See `Cluster.requestStream`. */
  async *stream(
    member: string,
    name: string,
    payload?: Payload | Json,
    options: RequestOptions = {},
  ): AsyncGenerator<QueryResponse, void, undefined> {
    const items = new ReceivedItems();
    const { callee, call } = this.#start(member, name, payload, options, items);
    try {
      for (;;) {
        if (items.isWaiting) {
          callee.startTimeout(call);
          await items.arrival();
          callee.stopTimeout(call);
        }
        options.signal?.throwIfAborted();
        const item = items.take();
        if (item === undefined) return;
        if (items.widen()) callee.pull(call);
        yield new QueryResponse({ from: member, payload: item.payload });
      }
    } finally {
      callee.abandon(call, undefined);
    }
  }

  receive(member: string, messages: readonly ResponderMessage[]): void {
    // A member that asks about a call of this node's previous process must get an answer too.
    const isAsking = messages.some(({ type }) => type === 'ask');
    (isAsking ? this.#calleeFor(member) : this.#callees.get(member))?.receive(messages);
  }

  pipelineBroken(member: string): void {
    this.#callees.get(member)?.check();
  }

  memberGone(member: string, reason: string, delayMs: number): void {
    this.#callees.get(member)?.depart(reason, delayMs);
  }

  /** Rejects all requests, because the node has stopped. */
  end(error: Error): void {
    for (const callee of this.#callees.values()) callee.end(error);
  }

  #start(
    member: string,
    name: string,
    given: Payload | Json,
    options: RequestOptions,
    reader: Reader,
  ): { readonly callee: Callee; readonly call: SentCall } {
    refuseUnknown(options, knownOptions, 'options');
    const { timeoutMs = defaultTimeoutMs, signal } = options;
    if (!(typeof timeoutMs === 'number' && timeoutMs > 0))
      throw badArgument(`timeoutMs must be a positive number, got ${String(timeoutMs)}`);
    const payload = borrowedPayloadOf(withJson(given));
    this.#check(textOf(member, 'member'), textOf(name, 'name'), payload, reachesLeaving in options);
    signal?.throwIfAborted();
    this.#host.assertRunning();
    const callee = this.#calleeFor(member);
    return { callee, call: callee.start({ name, payload, timeoutMs, signal, reader }) };
  }

  #check(
    member: string,
    name: string,
    payload: Uint8Array | undefined,
    mayBeLeaving: boolean,
  ): void {
    const status = this.#host.member(member)?.status;
    const failed = (code: 'UNKNOWN_MEMBER' | 'UNREACHABLE' | 'REFUSED', reason: string) =>
      requestError({ member, name, mayHaveRun: false }, code, reason);
    if (status === undefined) throw failed('UNKNOWN_MEMBER', 'there is no such member');
    if (status !== 'alive' && !(status === 'leaving' && mayBeLeaving))
      throw failed('UNREACHABLE', `the member's status is '${status}'`);
    if (utf8Length(name) + (payload?.length ?? 0) > callLimitBytes)
      throw failed('REFUSED', `its name and payload exceed the limit of ${callLimitBytes} bytes`);
  }

  #calleeFor(member: string): Callee {
    return this.#callees.getOrInsertComputed(
      member,
      () =>
        new Callee(member, this.#batches, {
          callEnded: this.#callEnded,
          closed: () => this.#callees.delete(member),
        }),
    );
  }
}
