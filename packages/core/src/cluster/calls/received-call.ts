import { type Timer, timeoutReason } from '../../common/timer.js';
import { type CallerMessage, weightOf } from '../../wire/call-messages.js';
import { keptPayload } from './batches.js';
import type { ResponseStream } from './responder.js';
import type { Span } from './tracing.js';

/**
 *   doubtful → queued → running → streaming → ended
 *                          └─→ overdue ───────↗
 *
 * A `doubtful` call may have expired while this process wasn't running, so its caller is asked.
 * An `overdue` one no longer has a place, but its responder hasn't finished.
 */
export type CallState = 'doubtful' | 'queued' | 'running' | 'streaming' | 'overdue' | 'ended';

export interface Arrival {
  readonly from: string;
  readonly arrived: number;
  readonly stalledMs: number;
}

/** A member's call, until that member has the response. */
export class ReceivedCall {
  readonly id: number;
  readonly from: string;
  readonly name: string;
  readonly payload: Uint8Array | undefined;
  readonly trace: string | undefined;
  readonly weight: number;
  readonly startMs = performance.now();
  /** In milliseconds since the epoch. */
  readonly deadline: number;
  /** See the messages `call` and `pull`. */
  limit: number | undefined;
  state: CallState;
  deadlineTimer: Timer | undefined;
  stream: ResponseStream | undefined;
  span: Span | undefined;
  /** Resumes a stream that waits for room. */
  wake: (() => void) | undefined;
  /** The number of its messages that the caller hasn't acknowledged yet. */
  unsettled = 0;
  #controller: AbortController | undefined;

  constructor(message: CallerMessage & { type: 'call' }, { from, arrived, stalledMs }: Arrival) {
    const { id, name, payload, timeoutMs, limit, trace } = message;
    this.id = id;
    this.from = from;
    this.name = name;
    this.payload = keptPayload(payload);
    this.trace = trace;
    this.weight = name.length + (trace?.length ?? 0) + weightOf(payload);
    this.deadline = arrived + timeoutMs;
    this.limit = limit;
    this.state = limit !== undefined && stalledMs > timeoutMs ? 'doubtful' : 'queued';
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    return this.#controller.signal;
  }

  /** Whether it counts toward its caller's budget. */
  get isOpen(): boolean {
    return this.state !== 'overdue' && this.state !== 'ended';
  }

  abort(isExpired: boolean): void {
    this.#controller ??= new AbortController();
    this.#controller.abort(isExpired ? timeoutReason() : undefined);
  }
}
