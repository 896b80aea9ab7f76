import { AsyncResource } from 'node:async_hooks';
import { printable } from '../../common/printable.js';
import type { CallNotice } from '../../engine/protocol.js';
import type { CallerMessage } from '../../wire/call-messages.js';
import { sameEndpoint } from '../../wire/endpoint.js';
import { badArgument, textOf } from '../arguments.js';
import type { Batches, BatchesHost } from './batches.js';
import { type CallMetrics, isOwnRequest } from './call-metrics.js';
import { Caller, type CallerHost } from './caller.js';
import { Budget, receivedLimitBytes } from './limits.js';
import type { ReceivedCall } from './received-call.js';
import type { RequestResponder } from './responder.js';
import { endSpan, inServerSpan, type Span } from './tracing.js';

export interface ReceivedRequestsHost
  extends Pick<CallerHost, 'responseLimitBytes' | 'debug'>,
    Pick<BatchesHost, 'afterTurn'> {
  /** Whether calls are traced if the process has an OpenTelemetry SDK. */
  readonly tracing: boolean;
  warn(text: string): void;
}

interface Registration {
  readonly respond: RequestResponder;
  /** Without it, a context that one responder enters would leak into the calls that follow. */
  readonly scope: AsyncResource;
  warnedMs?: number;
}

/** How often a responder that doesn't finish is reported. */
const warningIntervalMs = 60_000;

/** Has this node's responders, and passes each member's requests to the `Caller` for that member. */
export class ReceivedRequests {
  readonly #host: ReceivedRequestsHost;
  readonly #shared: CallerHost;
  readonly #responders = new Map<string, Registration>();
  /** Only the members with which something is in progress. */
  readonly #callers = new Map<string, Caller>();
  #isOpen = false;

  constructor(
    host: ReceivedRequestsHost,
    batches: Batches,
    metrics: CallMetrics,
    callEnded: () => void,
  ) {
    this.#host = host;
    this.#shared = {
      batches,
      afterTurn: (run) => host.afterTurn(run),
      total: new Budget({ calls: Number.POSITIVE_INFINITY, bytes: receivedLimitBytes }),
      responseLimitBytes: host.responseLimitBytes,
      isOpen: () => this.#isOpen,
      withResponder: (call, run) => this.#withResponder(call, run),
      debug: (text) => host.debug(text),
      overran: (name) => this.#warnOfOverrun(name),
      callEnded: ({ name, from, startMs, span }, errorCode) => {
        // Other members must not be able to use up the labels.
        const label = this.#responders.has(name) ? name : undefined;
        if (!isOwnRequest(name)) metrics.add(label, startMs, errorCode);
        if (span !== undefined) endSpan(span, from, errorCode);
        callEnded();
      },
      closed: (member) => this.#callers.delete(member),
    };
  }

  get isIdle(): boolean {
    return this.#shared.total.calls === 0;
  }

  add(name: string, respond: RequestResponder): void {
    if (typeof respond !== 'function') throw badArgument('responder must be a function');
    if (this.#responders.has(textOf(name, 'name')))
      throw badArgument(`the request '${name}' already has a responder`);
    this.#responders.set(name, { respond, scope: new AsyncResource('tserf.request') });
  }

  remove(name: string): void {
    this.#responders.delete(name);
  }

  /** Requests wait until this is called, so that the application can add its responders first. */
  open(): void {
    this.#isOpen = true;
    for (const caller of this.#callers.values()) caller.proceed();
  }

  /** Starts no more requests, because the node is about to stop. */
  close(): void {
    this.#isOpen = false;
  }

  receive(arrival: CallNotice & { type: 'batch' }, messages: readonly CallerMessage[]): void {
    const { from, replyTo } = arrival;
    const caller = this.#callers.getOrInsertComputed(
      from,
      () => new Caller(from, replyTo, this.#shared),
    );
    // Two nodes that are not in the member list claim one name. Neither may get the other's replies.
    if (replyTo && caller.replyTo && !sameEndpoint(replyTo, caller.replyTo)) return;
    caller.receive(arrival, messages);
  }

  memberFailed(member: string): void {
    this.#callers.get(member)?.endStreams('the responder has taken this node for failed');
  }

  /** Called when the node stops. Aborts the running calls. */
  end(): void {
    for (const caller of this.#callers.values()) caller.end();
  }

  #withResponder(call: ReceivedCall, run: (respond: RequestResponder) => void): boolean {
    const registration = this.#responders.get(call.name);
    if (registration === undefined) return false;
    const start = (span?: Span) => {
      call.span = span;
      run(registration.respond);
    };
    const isTraced = this.#host.tracing && !isOwnRequest(call.name);
    registration.scope.runInAsyncScope(isTraced ? () => inServerSpan(call, start) : start);
    return true;
  }

  #warnOfOverrun(name: string): void {
    const responder = this.#responders.get(name);
    const nowMs = performance.now();
    if (responder === undefined || nowMs - (responder.warnedMs ?? -Infinity) < warningIntervalMs)
      return;
    responder.warnedMs = nowMs;
    this.#host.warn(
      `cluster: The responder for '${printable(name)}' is still running after its deadline, and its result will be ignored. Make it stop when request.signal is aborted`,
    );
  }
}
