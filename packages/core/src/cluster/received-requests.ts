import { errorText } from '../common/error-text.js';
import { printable } from '../common/printable.js';
import { after, timeoutReason } from '../common/timer.js';
import type { CallCommand, CallNotice, LogLevel } from '../engine/protocol.js';
import type { Outcome } from '../wire/pipeline-messages.js';
import { utf8Bytes } from '../wire/utf8.js';
import { badArgument, payloadOf, textOf } from './arguments.js';
import { IncomingRequest, type Json, type Payload, withJson } from './cluster-events.js';

/**
 * Handles a request and returns the response: a string, bytes, a value that is sent as JSON, or
 * nothing. If it throws, the sender receives the error message.
 */
export type RequestResponder = (request: IncomingRequest) => unknown;

/**
 * Thrown by a responder that forwards requests, to signal that no handler was run. A `RequestError`
 * would be ambiguous, because a responder may be propagating the failure of its own nested request.
 */
export class RequestRefusal extends Error {
  readonly code: 'NO_RESPONDER' | 'REFUSED';

  constructor(code: RequestRefusal['code'], message: string) {
    super(message);
    this.code = code;
  }
}

export interface ReceivedRequestsHost {
  reply(command: Extract<CallCommand, { type: 'reply' }>): void;
  log(level: LogLevel, text: string): void;
}

/** Maximum length of the reason in a reply. */
export const reasonLimit = 2_000;

/** Maximum number of concurrent calls to one responder. Additional requests are refused. */
const runningLimit = 1_024;

type Call = Extract<CallNotice, { type: 'call' }>;

interface Responder {
  readonly respond: RequestResponder;
  running: number;
}

interface Reply {
  readonly outcome: Outcome;
  readonly payload: Uint8Array | undefined;
}

/** Passes other members' requests to their responders, and sends the replies. */
export class ReceivedRequests {
  readonly #host: ReceivedRequestsHost;
  readonly #responders = new Map<string, Responder>();
  /** Oldest first. It is empty again before the event loop delivers more calls. */
  readonly #queue: Call[] = [];
  /** A function that aborts it, for each running call. */
  readonly #running = new Set<() => void>();
  readonly #waitingForIdle: (() => void)[] = [];

  constructor(host: ReceivedRequestsHost) {
    this.#host = host;
  }

  get isIdle(): boolean {
    return this.#running.size === 0 && this.#queue.length === 0;
  }

  /** Resolves as soon as no responder is running. */
  async idle(): Promise<void> {
    if (!this.isIdle) await new Promise<void>((resolve) => this.#waitingForIdle.push(resolve));
  }

  add(name: string, respond: RequestResponder): void {
    if (typeof respond !== 'function') throw badArgument('responder must be a function');
    if (this.#responders.has(textOf(name, 'name')))
      throw badArgument(`the request '${name}' already has a responder`);
    this.#responders.set(name, { respond, running: 0 });
  }

  remove(name: string): void {
    this.#responders.delete(name);
  }

  /** Responders are called in the order in which their requests were received. */
  receive(call: Call): void {
    if (this.#queue.push(call) === 1) this.#answerFirst();
  }

  /**
   * Called when the node stops. Aborts the running calls so that their deadline timers don't keep
   * the process alive.
   */
  end(): void {
    this.#queue.length = 0;
    for (const abort of this.#running) abort();
  }

  /**
   * Lets all pending promise callbacks run before the next call. Otherwise, the reply of a responder
   * that blocks the thread would wait until all others in the queue had blocked it too.
   */
  #answerFirst(): void {
    const [call] = this.#queue;
    if (call === undefined) return;
    void this.#answer(call);
    queueMicrotask(() =>
      process.nextTick(() => {
        this.#queue.shift();
        this.#answerFirst();
        this.#wakeIfIdle();
      }),
    );
  }

  #wakeIfIdle(): void {
    if (this.isIdle) for (const resolve of this.#waitingForIdle.splice(0)) resolve();
  }

  /** Never rejects. */
  async #answer(call: Call): Promise<void> {
    // Skip a request that expired while this thread was busy, because the sender may already have
    // acted on the timeout.
    if (Date.now() >= call.deadline) return;
    const responder = this.#responders.get(call.name);
    if (responder === undefined) {
      this.#reply(call, failure('NO_RESPONDER', 'the member has no responder for this request'));
    } else if (responder.running >= runningLimit) {
      const reason = `its responder is already handling ${runningLimit} requests`;
      this.#reply(call, failure('REFUSED', reason));
    } else await this.#run(responder, call);
  }

  async #run(responder: Responder, call: Call): Promise<void> {
    const { name, payload, from, deadline } = call;
    const controller = new AbortController();
    const timer = after(deadline - Date.now(), () => controller.abort(timeoutReason()));
    const finish = (): void => {
      timer.cancel();
      this.#running.delete(abort);
      this.#wakeIfIdle();
    };
    const abort = (): void => {
      finish();
      controller.abort();
    };
    const { signal } = controller;
    const request = new IncomingRequest({ name, payload, from, deadline, signal });
    this.#running.add(abort);
    responder.running += 1;
    this.#reply(call, await this.#resultOf(responder, request));
    responder.running -= 1;
    finish();
  }

  async #resultOf({ respond }: Responder, request: IncomingRequest): Promise<Reply> {
    try {
      const result = await respond(request);
      return { outcome: 'ok', payload: payloadOf(withJson(result as Payload | Json)) };
    } catch (error) {
      if (error instanceof RequestRefusal) return failure(error.code, error.message);
      // The sender reports the error, so only the stack trace is worth logging here.
      const trace = (error instanceof Error && error.stack) || errorText(error);
      this.#host.log('DEBUG', printable(`cluster: the responder for ${request} threw: ${trace}`));
      return failure('REMOTE_ERROR', errorText(error));
    }
  }

  #reply({ id, from: node, replyTo, deadline }: Call, { outcome, payload }: Reply): void {
    this.#host.reply({ type: 'reply', id, node, replyTo, outcome, payload, deadline });
  }
}

function failure(outcome: Outcome, reason: string): Reply {
  return { outcome, payload: utf8Bytes(reason.slice(0, reasonLimit)) };
}
