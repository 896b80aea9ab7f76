import { printable } from '../../common/printable.js';
import { after, type Timer } from '../../common/timer.js';
import { laneFor } from '../../engine/pipelines/lanes.js';
import type { BatchFailure, CallLane } from '../../engine/protocol.js';
import {
  type CallerMessage,
  type Outcome,
  type ResponderMessage,
  weightOf,
} from '../../wire/call-messages.js';
import type { Endpoint } from '../../wire/endpoint.js';
import { utf8Bytes } from '../../wire/utf8.js';
import { borrowedPayloadOf } from '../arguments.js';
import { IncomingRequest, type Json, type Payload, withJson } from '../cluster-events.js';
import type { Batches, Lane, Settled } from './batches.js';
import { Budget, checkIntervalMs, reasonLimit, responderLimits } from './limits.js';
import { type Arrival, ReceivedCall } from './received-call.js';
import { codeIn, failureOf, isStream, type RequestResponder, ResponseStream } from './responder.js';

/** What all callers share. */
export interface CallerHost {
  readonly batches: Batches;
  readonly afterTurn: (run: () => void) => void;
  readonly total: Budget;
  readonly responseLimitBytes: number;
  /** Whether responders may be called. */
  isOpen(): boolean;
  /** Calls `run` with the call's responder, in its context. Returns false if there is none. */
  withResponder(call: ReceivedCall, run: (respond: RequestResponder) => void): boolean;
  debug(text: string): void;
  /** Called for a responder that goes on after its deadline. */
  overran(name: string): void;
  /** Called once for each call, also for one that was refused. */
  callEnded(call: ReceivedCall, errorCode: string | undefined): void;
  /** Nothing is in progress with the member any more, and its `Caller` is not to be used again. */
  closed(member: string): void;
}

/** How long the engine tries to deliver a message that has no deadline. A stream ends if it can't. */
const deliveryMs = { ask: 10_000, item: 60_000 };

const lateMs = 50;

/** One member's calls to this node. Their responders are called in order. */
export class Caller {
  readonly replyTo: Endpoint | undefined;
  readonly #member: string;
  readonly #host: CallerHost;
  readonly #lanes: Record<Exclude<CallLane, 'calls'>, Lane<ReceivedCall>>;
  readonly #calls = new Map<number, ReceivedCall>();
  readonly #queue = new Set<ReceivedCall>();
  readonly #streams = new Set<ReceivedCall>();
  readonly #budget = new Budget(responderLimits.open);
  #checkTimer: Timer;
  #isYielding = false;
  #isClosed = false;

  constructor(member: string, replyTo: Endpoint | undefined, host: CallerHost) {
    const lane = (name: CallLane): Lane<ReceivedCall> => ({
      node: member,
      replyTo,
      lane: name,
      unsettledBytes: 0,
      settled: (batch, failure) => this.#settled(batch, failure),
    });
    this.replyTo = replyTo;
    this.#member = member;
    this.#host = host;
    this.#lanes = {
      replies: lane('replies'),
      medium: lane('medium'),
      large: lane('large'),
      streams: lane('streams'),
    };
    this.#checkTimer = after(checkIntervalMs, () => this.#check());
  }

  receive(arrival: Arrival, messages: readonly CallerMessage[]): void {
    for (const message of messages) {
      const call = this.#calls.get(message.id);
      if (message.type === 'call') {
        if (call === undefined) this.#accept(new ReceivedCall(message, arrival));
      } else if (call === undefined) {
        const reason = 'the member has restarted, or a connection to it has failed';
        if (message.type === 'pull') this.#refuse(message.id, 'UNREACHABLE', reason);
      } else if (message.type === 'cancel') this.#abort(call, message.isExpired);
      else if (message.type === 'pull') {
        call.limit = Math.max(call.limit ?? 0, message.limit);
        call.wake?.();
      } else if (call.state === 'doubtful') call.state = 'queued';
    }
    // After this thread was blocked, a `cancel` may be waiting in the next batch.
    if (Date.now() - arrival.arrived > lateMs) this.#yieldUntil(this.#host.afterTurn);
    this.proceed();
  }

  /** Starts the calls that may start now. */
  proceed(): void {
    for (const call of this.#queue) {
      if (this.#isYielding || !this.#host.isOpen()) break;
      // The caller may already have acted on the timeout.
      if (Date.now() >= call.deadline) this.#abort(call, true);
      else if (call.state === 'doubtful') break;
      else if (this.#responseBytes >= responderLimits.unacknowledgedBytes) break;
      else this.#start(call);
    }
    if (this.#calls.size + this.#responseBytes + this.#lanes.streams.unsettledBytes === 0)
      this.#close();
  }

  /** A single response has a deadline, and is still sent in case the member comes back. */
  endStreams(reason: string): void {
    for (const call of this.#streams) this.#fail(call, 'UNREACHABLE', reason);
  }

  end(): void {
    for (const call of this.#calls.values()) this.#abort(call, false);
    this.#close();
  }

  get #responseBytes(): number {
    const { replies, medium, large } = this.#lanes;
    return replies.unsettledBytes + medium.unsettledBytes + large.unsettledBytes;
  }

  #accept(call: ReceivedCall): void {
    const { total } = this.#host;
    if (!this.#budget.hasRoomFor(call.weight) || !total.hasRoomFor(call.weight)) {
      this.#refuse(call.id, 'REFUSED', 'the member is handling too many requests');
      this.#host.callEnded(call, 'REFUSED');
      return;
    }
    this.#budget.take(call.weight);
    total.take(call.weight);
    this.#calls.set(call.id, call);
    this.#queue.add(call);
    if (call.state === 'doubtful') this.#ask(call);
  }

  #start(call: ReceivedCall): void {
    this.#queue.delete(call);
    call.state = 'running';
    const hasResponder = this.#host.withResponder(call, (respond) => {
      try {
        const result = respond(new IncomingRequest(call));
        if (typeof Object(result).then === 'function') void this.#await(call, result);
        else this.#respond(call, result);
      } catch (error) {
        this.#threw(call, error);
      }
    });
    if (!hasResponder)
      this.#fail(call, 'NO_RESPONDER', 'the member has no responder for this request');
  }

  async #await(call: ReceivedCall, result: unknown): Promise<void> {
    call.deadlineTimer = after(call.deadline - Date.now(), () => {
      this.#abort(call, true);
      this.proceed();
    });
    // All pending promise callbacks run before the next call. Otherwise, the reply of a responder
    // that blocks the thread would wait until all others in the queue had blocked it too.
    this.#yieldUntil((run) => queueMicrotask(() => process.nextTick(run)));
    try {
      this.#respond(call, await result);
    } catch (error) {
      this.#threw(call, error);
    }
    if (call.state === 'overdue') this.#enter(call, 'ended');
  }

  #yieldUntil(schedule: (run: () => void) => void): void {
    if (this.#isYielding) return;
    this.#isYielding = true;
    schedule(() => {
      this.#isYielding = false;
      this.proceed();
    });
  }

  /** Throws if the result can't be sent. */
  #respond(call: ReceivedCall, result: unknown): void {
    if (isStream(result)) {
      call.stream = new ResponseStream(result);
      if (call.state !== 'running') this.#closeStream(call);
      else if (call.limit) void this.#sendStream(call, call.stream);
      else this.#fail(call, 'REMOTE_ERROR', 'it responds with a stream; use requestStream');
    } else if (call.state === 'running') {
      const payload = this.#payloadOf(result);
      const bytes = payload?.length ?? 0;
      if (this.#responseBytes + bytes > responderLimits.backlogBytes)
        throw new Error(
          'its response was not sent: too many large responses are waiting to be sent; make fewer such requests at once',
        );
      const reply = { type: 'reply', id: call.id, outcome: 'ok', payload } as const;
      this.#send(laneFor(bytes, 'replies'), reply, call.deadline, call);
      this.#enter(call, 'ended');
    }
  }

  /** From here on, the reader keeps the time. */
  async #sendStream(call: ReceivedCall, stream: ResponseStream): Promise<void> {
    const { id } = call;
    const isCongested = () =>
      this.#lanes.streams.unsettledBytes >= responderLimits.unacknowledgedItemBytes;
    const send = (message: ResponderMessage) =>
      this.#send('streams', message, Date.now() + deliveryMs.item, call);
    call.deadlineTimer?.cancel();
    call.state = 'streaming';
    this.#streams.add(call);
    try {
      for (let index = 0, sentBytes = 0; call.isOpen; index += 1) {
        while (call.isOpen && (sentBytes >= (call.limit ?? 0) || isCongested()))
          await new Promise<void>((resolve) => {
            call.wake = resolve;
          });
        if (!call.isOpen) return;
        const next = await stream.next();
        if (!call.isOpen) return;
        if (next.done) {
          send({ type: 'end', id, index });
          this.#enter(call, 'ended');
        } else {
          const payload = this.#payloadOf(next.value);
          sentBytes += weightOf(payload);
          send({ type: 'item', id, index, payload });
        }
      }
    } catch (error) {
      this.#threw(call, error);
    }
  }

  #payloadOf(value: unknown): Uint8Array | undefined {
    const payload = borrowedPayloadOf(withJson(value as Payload | Json));
    const { responseLimitBytes: limit } = this.#host;
    if ((payload?.length ?? 0) <= limit) return payload;
    throw new Error(`its response was not sent: response exceeds limit of ${limit} bytes`);
  }

  #threw(call: ReceivedCall, error: unknown): void {
    const { outcome, reason } = failureOf(error);
    if (outcome === 'REMOTE_ERROR') this.#logError(call, error);
    this.#fail(call, outcome, reason);
  }

  /** The sender reports the error, so only the stack trace is worth logging here. */
  #logError({ name }: ReceivedCall, error: unknown): void {
    const { trace } = failureOf(error);
    this.#host.debug(printable(`cluster: the responder for request '${name}' threw: ${trace}`));
  }

  /** The failure of a stream follows its items. */
  #fail(call: ReceivedCall, outcome: Outcome, reason: string): void {
    if (!call.isOpen) return;
    const reply = failure(call.id, outcome, reason);
    if (call.state === 'streaming')
      this.#send('streams', reply, Date.now() + deliveryMs.item, call);
    else this.#send('replies', reply, call.deadline, call);
    const errorCode = outcome === 'coded' ? codeIn(reason) : outcome;
    if (call.stream === undefined) this.#enter(call, 'ended', errorCode);
    else this.#abort(call, false, errorCode);
  }

  /** Replies to a call that has no place. A member that reads none of its replies gets no more. */
  #refuse(id: number, outcome: Outcome, reason: string): void {
    if (this.#lanes.replies.unsettledBytes < responderLimits.backlogBytes)
      this.#send('replies', failure(id, outcome, reason), Date.now() + deliveryMs.ask);
  }

  #abort(call: ReceivedCall, isExpired: boolean, errorCode = abortCodeOf(call, isExpired)): void {
    if (!call.isOpen) return;
    const hasStarted = !this.#queue.delete(call);
    this.#enter(call, isExpired && call.state === 'running' ? 'overdue' : 'ended', errorCode);
    if (hasStarted) call.abort(isExpired);
    this.#closeStream(call);
  }

  #closeStream(call: ReceivedCall): void {
    call.wake?.();
    call.stream?.close().catch((error) => this.#logError(call, error));
  }

  #enter(call: ReceivedCall, state: 'overdue' | 'ended', errorCode?: string): void {
    const wasOpen = call.isOpen;
    call.state = state;
    this.#forgetIfDone(call);
    if (!wasOpen) return;
    call.deadlineTimer?.cancel();
    if (call.stream !== undefined) this.#streams.delete(call);
    this.#budget.free(call.weight);
    this.#host.total.free(call.weight);
    this.#host.callEnded(call, errorCode);
  }

  /** Until the caller has the response, it must not be told that the call is unknown. */
  #forgetIfDone(call: ReceivedCall): void {
    if (call.state === 'ended' && call.unsettled === 0) this.#calls.delete(call.id);
  }

  #ask(call: ReceivedCall): void {
    this.#send('replies', { type: 'ask', id: call.id }, Date.now() + deliveryMs.ask, call);
  }

  #send(
    lane: Exclude<CallLane, 'calls'>,
    message: ResponderMessage,
    deadline: number,
    call?: ReceivedCall,
  ): void {
    if (call !== undefined) call.unsettled += 1;
    this.#host.batches.add(this.#lanes[lane], message, deadline, call);
  }

  #settled({ calls }: Settled<ReceivedCall>, failure: BatchFailure | undefined): void {
    for (const call of calls) {
      call.unsettled -= 1;
      if (failure !== undefined && call.state === 'streaming') this.#abort(call, false);
      this.#forgetIfDone(call);
    }
    for (const call of this.#streams) call.wake?.();
    this.proceed();
  }

  /** A caller that has restarted, or whose `cancel` was lost, answers with a `cancel`. */
  #check(): void {
    this.#checkTimer = after(checkIntervalMs, () => this.#check());
    for (const call of this.#calls.values()) {
      if (call.isOpen && call.limit !== undefined && call.unsettled === 0) this.#ask(call);
      if (call.state !== 'overdue' || Date.now() < call.deadline + checkIntervalMs) continue;
      this.#enter(call, 'ended');
      this.#host.overran(call.name);
    }
    this.proceed();
  }

  #close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#checkTimer.cancel();
    this.#host.closed(this.#member);
  }
}

/** A reader may leave a stream whenever it has had enough. */
function abortCodeOf({ state }: ReceivedCall, isExpired: boolean): string | undefined {
  if (isExpired) return 'TIMEOUT';
  return state === 'streaming' ? undefined : 'ABORTED';
}

function failure(id: number, outcome: Outcome, reason: string): ResponderMessage {
  return { type: 'reply', id, outcome, payload: utf8Bytes(reason.slice(0, reasonLimit)) };
}
