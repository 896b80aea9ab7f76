import type { SerfMember } from '../../serf/member.js';
import { callLimitBytes, type ResponderMessage } from '../../wire/call-messages.js';
import { utf8Length } from '../../wire/utf8.js';
import { badArgument, borrowedPayloadOf, refuseUnknown, textOf } from '../arguments.js';
import { ClusterError, RequestError, ResponderError } from '../cluster-error.js';
import { type Json, type Payload, QueryResponse, withJson } from '../cluster-events.js';
import type { Batches } from './batches.js';
import { type CallMetrics, isOwnRequest } from './call-metrics.js';
import { Callee, type NewCall, type Reader, requestError, type SentCall } from './callee.js';
import { type KeyOwners, KeyRoute, type RequestTarget } from './key-route.js';
import { ReceivedItems } from './received-items.js';
import { endSpan, type Span, startClientSpan } from './tracing.js';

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
  readonly owners: KeyOwners;
  /** Whether calls are traced if the process has an OpenTelemetry SDK. */
  readonly tracing: boolean;
  member(name: string): SerfMember | undefined;
  /** Throws a ClusterError if the node has stopped. */
  assertRunning(): void;
}

/** A request whose arguments have been checked. One by key may take several calls. */
interface Request extends Omit<NewCall, 'reader'> {
  readonly route: string | KeyRoute;
  readonly mayBeLeaving: boolean;
  readonly startMs: number;
  readonly span: Span | undefined;
  /** The member of its latest call. */
  member: string | undefined;
  hasEnded: boolean;
}

const defaultTimeoutMs = 5_000;

const knownOptions = { timeoutMs: true, signal: true };

/** Checks this node's requests, and passes each to the `Callee` for its member. */
export class SentRequests {
  readonly #host: SentRequestsHost;
  readonly #batches: Batches;
  readonly #metrics: CallMetrics;
  readonly #callEnded: () => void;
  /** Only the members with which something is in progress. */
  readonly #callees = new Map<string, Callee>();

  constructor(
    host: SentRequestsHost,
    batches: Batches,
    metrics: CallMetrics,
    callEnded: () => void,
  ) {
    this.#host = host;
    this.#batches = batches;
    this.#metrics = metrics;
    this.#callEnded = callEnded;
  }

  get isIdle(): boolean {
    return this.#callees.values().every(({ isIdle }) => isIdle);
  }

  /** See `Cluster.request`. */
  send(
    target: RequestTarget,
    name: string,
    payload?: Payload | Json,
    options: RequestOptions = {},
  ): Promise<QueryResponse> {
    return new Promise((resolve, reject) => {
      const request = this.#begin(target, name, payload, options);
      const reader: Reader = {
        respond: (response) => {
          this.#end(request, undefined);
          resolve(new QueryResponse({ from: request.member as string, payload: response }));
        },
        fail: (error) => {
          if (failsOver(request, error)) attempt(request.timeoutMs - elapsedMsOf(request));
          else {
            this.#end(request, codeOf(error));
            reject(error);
          }
        },
      };
      const attempt = (timeoutMs: number): void => {
        try {
          this.#start(request, timeoutMs, reader);
        } catch (error) {
          reader.fail(error);
        }
      };
      attempt(request.timeoutMs);
    });
  }

  /** See `Cluster.requestStream`. */
  async *stream(
    target: RequestTarget,
    name: string,
    payload?: Payload | Json,
    options: RequestOptions = {},
  ): AsyncGenerator<QueryResponse, void, undefined> {
    const request = this.#begin(target, name, payload, options);
    let errorCode: string | undefined;
    try {
      for (;;) {
        try {
          return yield* this.#items(request);
        } catch (error) {
          if (failsOver(request, error)) continue;
          errorCode = codeOf(error);
          throw error;
        }
      }
    } finally {
      this.#end(request, errorCode);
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

  #begin(
    target: RequestTarget,
    name: string,
    given: Payload | Json,
    options: RequestOptions,
  ): Request {
    const { owners, tracing } = this.#host;
    refuseUnknown(options, knownOptions, 'options');
    const { timeoutMs = defaultTimeoutMs, signal } = options;
    if (!(typeof timeoutMs === 'number' && timeoutMs > 0))
      throw badArgument(`timeoutMs must be a positive number, got ${String(timeoutMs)}`);
    const payload = borrowedPayloadOf(withJson(given));
    const isByKey = typeof target === 'object' && target !== null && 'key' in target;
    const route = isByKey ? new KeyRoute(owners, target) : textOf(target, 'member');
    const traced =
      !isOwnRequest(textOf(name, 'name')) && tracing ? startClientSpan(name) : undefined;
    return {
      route,
      name,
      // The caller may reuse its buffer before a second attempt.
      payload: isByKey && ArrayBuffer.isView(given) ? payload?.slice() : payload,
      timeoutMs,
      signal,
      mayBeLeaving: reachesLeaving in options,
      startMs: performance.now(),
      span: traced?.span,
      trace: traced?.trace,
      member: undefined,
      hasEnded: false,
    };
  }

  async *#items(request: Request): AsyncGenerator<QueryResponse, void, undefined> {
    // A reader that has paused may never come back to a failure. One that has left gives no error.
    const items = new ReceivedItems((error) => {
      const mayFailOver = error instanceof RequestError && !error.mayHaveRun;
      if (error !== undefined && !mayFailOver) this.#end(request, codeOf(error));
    });
    const { callee, call } = this.#start(request, request.timeoutMs, items);
    try {
      for (;;) {
        if (items.isWaiting) {
          callee.startTimeout(call);
          await items.arrival();
          callee.stopTimeout(call);
        }
        request.signal?.throwIfAborted();
        const item = items.take();
        if (item === undefined) return;
        if (items.widen()) callee.pull(call);
        yield new QueryResponse({ from: request.member as string, payload: item.payload });
      }
    } finally {
      callee.abandon(call, undefined);
    }
  }

  #end(request: Request, errorCode: string | undefined): void {
    const { name, startMs, span, member, hasEnded } = request;
    if (hasEnded) return;
    request.hasEnded = true;
    if (!isOwnRequest(name)) this.#metrics.add(name, startMs, errorCode);
    if (span !== undefined) endSpan(span, member, errorCode);
  }

  #start(request: Request, timeoutMs: number, reader: Reader): Started {
    const { route, name, payload, signal, trace } = request;
    signal?.throwIfAborted();
    this.#host.assertRunning();
    const member = typeof route === 'string' ? route : route.next(name);
    request.member = member;
    this.#check(member, request);
    const callee = this.#calleeFor(member);
    return { callee, call: callee.start({ name, payload, timeoutMs, signal, trace, reader }) };
  }

  #check(member: string, { name, payload, mayBeLeaving }: Request): void {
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

interface Started {
  readonly callee: Callee;
  readonly call: SentCall;
}

function failsOver(request: Request, error: unknown): boolean {
  const { route, signal, timeoutMs } = request;
  if (typeof route === 'string' || signal?.aborted) return false;
  return elapsedMsOf(request) < timeoutMs && route.failsOver(error);
}

function elapsedMsOf({ startMs }: Request): number {
  return performance.now() - startMs;
}

/** Anything else is the reason of an aborted signal. */
function codeOf(error: unknown): string {
  return error instanceof ClusterError || error instanceof ResponderError ? error.code : 'ABORTED';
}
