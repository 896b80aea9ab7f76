import { randomInt } from 'node:crypto';
import { printable } from '../../common/printable.js';
import { after, type Timer } from '../../common/timer.js';
import type { BatchFailure } from '../../engine/protocol.js';
import {
  type CallerMessage,
  type Outcome,
  type ResponderMessage,
  weightOf,
} from '../../wire/call-messages.js';
import { utf8Text } from '../../wire/utf8.js';
import { RequestError, type RequestErrorCode } from '../cluster-error.js';
import { type Batches, keptPayload, type Lane, type Settled } from './batches.js';
import { Budget, callerLimits, checkIntervalMs, reasonLimit } from './limits.js';
import { responderErrorOf } from './responder.js';

type Bytes = Uint8Array | undefined;

/** Receives the outcome of a call. */
export interface Reader {
  respond(payload: Bytes): void;
  fail(error: unknown): void;
  /** Set if the call accepts a stream. */
  readonly stream?: StreamReader;
}

interface StreamReader {
  readonly limit: number;
  readonly count: number;
  readonly hasRoom: boolean;
  add(payload: Bytes): void;
  complete(): void;
}

export interface NewCall {
  readonly name: string;
  /** It is copied. */
  readonly payload: Bytes;
  readonly timeoutMs: number;
  readonly trace: string | undefined;
  readonly signal: AbortSignal | undefined;
  readonly reader: Reader;
}

export interface SentCall extends Omit<NewCall, 'payload' | 'signal'> {
  readonly id: number;
  readonly weight: number;
  state: 'waiting' | 'open' | 'ended';
  /** Only while it is waiting. */
  payload: Bytes;
  /** The end of the current wait, in milliseconds since the epoch. */
  deadline: number;
  timeout: Timer | undefined;
  /** Set once the member has left or failed. */
  departure: { readonly reason: string; readonly timer: Timer } | undefined;
  stopListening: (() => void) | undefined;
}

export interface CalleeListener {
  callEnded(): void;
  /** Nothing is in progress any more, and the object is not to be used again. */
  closed(): void;
}

/** The longest timeout that the responder is told. It is about 25 days. */
const maxSentTimeoutMs = 2 ** 31;

/** IDs are random, so that a member can't respond for another one, or to an earlier process. */
const idLimit = 2 ** 48 - 1;

/** A member is unreachable once this many connections in a row have failed. */
const reconnect = { attempts: 3, delayMs: 100 };

/** How long a message other than a call may wait behind a backlog. */
const controlWaitMs = 60_000;

/** This node's calls to one member. Those for which there is no room wait, in order. */
export class Callee {
  readonly #member: string;
  readonly #batches: Batches;
  readonly #listener: CalleeListener;
  readonly #lane: Lane<SentCall>;
  readonly #waiting = new Set<SentCall>();
  readonly #waitingBudget = new Budget(callerLimits.waiting);
  readonly #open = new Map<number, SentCall>();
  readonly #openBudget = new Budget(callerLimits.open);
  #checkTimer: Timer;
  #failures = 0;
  /** Batches up to this number may have failed with the same connection. */
  #failedNumber = 0;

  constructor(member: string, batches: Batches, listener: CalleeListener) {
    this.#member = member;
    this.#batches = batches;
    this.#listener = listener;
    this.#lane = {
      node: member,
      replyTo: undefined,
      lane: 'calls',
      unsettledBytes: 0,
      settled: (batch, failure) => this.#settled(batch, failure),
    };
    this.#checkTimer = after(checkIntervalMs, () => this.check());
  }

  get isIdle(): boolean {
    return this.#open.size + this.#waiting.size === 0;
  }

  /** Throws a RequestError if too many calls are waiting. */
  start({ name, payload, timeoutMs, trace, signal, reader }: NewCall): SentCall {
    const weight = name.length + (trace?.length ?? 0) + weightOf(payload);
    const mustWait = this.#waiting.size > 0 || !this.#hasRoomFor(weight);
    if (mustWait && !this.#waitingBudget.hasRoomFor(weight)) {
      const reason = `${this.#waiting.size} other requests to this member are waiting to be sent`;
      throw requestError({ member: this.#member, name, mayHaveRun: false }, 'REFUSED', reason);
    }
    const call: SentCall = {
      id: randomInt(idLimit),
      name,
      timeoutMs,
      trace,
      reader,
      weight,
      state: 'waiting',
      payload: undefined,
      deadline: 0,
      timeout: undefined,
      departure: undefined,
      stopListening: undefined,
    };
    if (signal) {
      const abort = () => this.abandon(call, signal.reason);
      signal.addEventListener('abort', abort);
      call.stopListening = () => signal.removeEventListener('abort', abort);
    }
    this.startTimeout(call);
    if (mustWait) {
      call.payload = payload && new Uint8Array(payload);
      this.#waiting.add(call);
      this.#waitingBudget.take(weight);
    } else this.#send(call, payload);
    return call;
  }

  /** Does nothing if it is running. */
  startTimeout(call: SentCall): void {
    if (call.timeout !== undefined) return;
    call.deadline = Date.now() + Math.min(call.timeoutMs, maxSentTimeoutMs);
    // If this thread was blocked, the response may be waiting to be read.
    const timeout = after(call.timeoutMs, () =>
      setImmediate(() => call.timeout === timeout && this.#timeOut(call)),
    );
    call.timeout = timeout;
  }

  stopTimeout(call: SentCall): void {
    call.timeout?.cancel();
    call.timeout = undefined;
  }

  /** Tells the responder the limit of a stream. It replies if it no longer has the call. */
  pull({ id, state, reader }: SentCall): void {
    if (state === 'open') this.#tell({ type: 'pull', id, limit: reader.stream?.limit ?? 0 });
  }

  /** Rejects a call unless it has ended, and tells the responder. */
  abandon(call: SentCall, error: unknown, isExpired = false): void {
    if (call.state === 'ended') return;
    const wasOpen = call.state === 'open';
    if (wasOpen) this.#tell({ type: 'cancel', id: call.id, isExpired });
    this.#end(call);
    call.reader.fail(error);
    if (wasOpen || this.isIdle) this.#proceed();
  }

  receive(messages: readonly ResponderMessage[]): void {
    for (const message of messages) {
      const { id } = message;
      const call = this.#open.get(id);
      if (message.type === 'ask')
        this.#tell(call ? { type: 'wanted', id } : { type: 'cancel', id, isExpired: false });
      else if (call === undefined) continue;
      else if (message.type === 'reply') this.#takeReply(call, message);
      else this.#takeItem(call, message);
    }
    this.#proceed();
  }

  /** Asks about all open calls. A new process at the member's address has none of them. */
  check(): void {
    for (const call of this.#open.values()) this.pull(call);
    this.#checkAfter(checkIntervalMs);
  }

  /**
   * Fails the present calls after a delay, because the member has left or failed. The first reason
   * holds, but later news without a delay ends the wait.
   */
  depart(given: string, delayMs: number): void {
    for (const call of this.#calls()) {
      if (call.departure !== undefined && delayMs > 0) continue;
      const { reason = given, timer } = call.departure ?? {};
      const fail = () => this.abandon(call, this.#error(call, 'UNREACHABLE', reason));
      timer?.cancel();
      call.departure = { reason, timer: after(delayMs, fail) };
    }
  }

  end(error: Error): void {
    for (const call of this.#calls()) {
      this.#end(call);
      call.reader.fail(error);
    }
    this.#close();
  }

  /** Those that wait come first, so that failing the others doesn't send them. */
  #calls(): SentCall[] {
    return [...this.#waiting, ...this.#open.values()];
  }

  #hasRoomFor(weight: number): boolean {
    const isCongested = this.#lane.unsettledBytes >= callerLimits.unacknowledgedBytes;
    return !isCongested && this.#openBudget.hasRoomFor(weight);
  }

  /** Sends the calls for which there is room now. */
  #proceed(): void {
    for (const call of this.#waiting) {
      if (!this.#hasRoomFor(call.weight)) break;
      const { payload } = call;
      if (Date.now() >= call.deadline) {
        const error = this.#timeoutError(call);
        this.#end(call);
        call.reader.fail(error);
      } else {
        this.#stopWaiting(call);
        this.#send(call, payload);
      }
    }
    if (this.isIdle && this.#lane.unsettledBytes === 0) this.#close();
  }

  #send(call: SentCall, payload: Bytes): void {
    const { id, name, deadline, trace, reader } = call;
    call.state = 'open';
    this.#open.set(id, call);
    this.#openBudget.take(call.weight);
    const timeoutMs = Math.max(0, Math.ceil(deadline - this.#batches.madeOf(this.#lane)));
    const limit = reader.stream?.limit ?? 0;
    const message = { type: 'call', id, name, timeoutMs, limit, trace, payload } as const;
    this.#batches.add(this.#lane, message, deadline, call);
  }

  #tell(message: CallerMessage): void {
    this.#batches.add(this.#lane, message, Date.now() + controlWaitMs);
  }

  #takeReply(call: SentCall, { outcome, payload }: ResponderMessage & { type: 'reply' }): void {
    const reason = () => utf8Text(payload?.subarray(0, 3 * reasonLimit) ?? new Uint8Array());
    const error = outcome === 'ok' ? undefined : this.#remoteError(call, outcome, reason());
    this.#end(call);
    if (error === undefined) call.reader.respond(keptPayload(payload));
    else call.reader.fail(error);
  }

  /** An item may arrive again after a connection has broken, but never ahead of an earlier one. */
  #takeItem(call: SentCall, message: ResponderMessage & { type: 'item' | 'end' }): void {
    const { stream } = call.reader;
    if (stream !== undefined && message.index < stream.count) return;
    if (stream !== undefined && message.index > stream.count) {
      this.abandon(call, this.#error(call, 'UNREACHABLE', 'a part of the stream was lost'));
    } else if (stream !== undefined && message.type === 'end') {
      this.#end(call);
      stream.complete();
    } else if (stream?.hasRoom && message.type === 'item') {
      this.stopTimeout(call);
      stream.add(keptPayload(message.payload));
    } else {
      this.abandon(call, this.#error(call, 'REMOTE_ERROR', 'it sent more than was asked for'));
    }
  }

  /** A call that may have arrived stays open, because its response comes on another connection. */
  #settled({ number, calls }: Settled<SentCall>, failure: BatchFailure | undefined): void {
    if (failure === undefined) this.#failures = 0;
    else {
      for (const call of failure.mayHaveArrived ? [] : calls) {
        if (call.state === 'ended') continue;
        const error = this.#error(call, 'UNREACHABLE', failure.reason, false);
        this.#end(call);
        call.reader.fail(error);
      }
      if (number > this.#failedNumber) this.#connectionFailed(failure.reason);
    }
    this.#proceed();
  }

  #connectionFailed(reason: string): void {
    this.#failedNumber = this.#batches.lastNumber;
    this.#failures += 1;
    if (this.#failures < reconnect.attempts) this.#checkAfter(reconnect.delayMs);
    else {
      this.#failures = 0;
      this.depart(`the connection to the member is lost (${reason})`, 0);
    }
  }

  #checkAfter(delayMs: number): void {
    this.#checkTimer.cancel();
    this.#checkTimer = after(delayMs, () => this.check());
  }

  #timeOut(call: SentCall): void {
    this.abandon(call, this.#timeoutError(call), true);
  }

  #timeoutError(call: SentCall): RequestError {
    const { name, timeoutMs, departure, state } = call;
    const subject = { member: this.#member, name, mayHaveRun: state !== 'waiting' };
    if (departure !== undefined) return requestError(subject, 'UNREACHABLE', departure.reason);
    const reason = subject.mayHaveRun
      ? `no response within ${timeoutMs} ms`
      : `it waited for ${timeoutMs} ms behind other requests to this member, and was not sent`;
    return requestError(subject, 'TIMEOUT', reason);
  }

  #remoteError(call: SentCall, outcome: Exclude<Outcome, 'ok'>, reason: string): Error {
    if (outcome !== 'coded') return this.#error(call, outcome, reason);
    return responderErrorOf(reason, this.#member) ?? this.#error(call, 'REMOTE_ERROR', reason);
  }

  #error(call: SentCall, code: RequestErrorCode, reason: string, wasSent = call.state === 'open') {
    // A call that has expired on its way, or on the responder, is reported as lost.
    const isLate = call.timeout !== undefined && Date.now() >= call.deadline - 1;
    if (code === 'UNREACHABLE' && isLate) return this.#timeoutError(call);
    const mayHaveRun = wasSent && ['UNREACHABLE', 'REMOTE_ERROR'].includes(code);
    return requestError({ member: this.#member, name: call.name, mayHaveRun }, code, reason);
  }

  #stopWaiting(call: SentCall): void {
    this.#waiting.delete(call);
    this.#waitingBudget.free(call.weight);
    call.payload = undefined;
  }

  /** The caller settles the call. */
  #end(call: SentCall): void {
    if (call.state === 'waiting') this.#stopWaiting(call);
    else {
      this.#open.delete(call.id);
      this.#openBudget.free(call.weight);
    }
    call.state = 'ended';
    this.stopTimeout(call);
    call.departure?.timer.cancel();
    call.stopListening?.();
    this.#listener.callEnded();
  }

  #close(): void {
    this.#checkTimer.cancel();
    this.#listener.closed();
  }
}

export function requestError(
  { member, name, mayHaveRun }: Pick<RequestError, 'member' | 'mayHaveRun'> & { name: string },
  code: RequestErrorCode,
  reason: string,
): RequestError {
  const text = `request '${name}' to '${member}' failed: ${reason.slice(0, reasonLimit)}`;
  return new RequestError(code, member, printable(text), mayHaveRun);
}
