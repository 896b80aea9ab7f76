import type { BatchFailure, CallCommand } from '../../engine/protocol.js';
import type { CallMessage } from '../../wire/call-messages.js';
import { ownedBytes } from '../../wire/msgpack-reader.js';
import { MsgpackWriter } from '../../wire/msgpack-writer.js';
import { frameMessageLimit, writeHeader } from '../../wire/pipeline-messages.js';

export interface BatchesHost {
  send(batches: readonly CallCommand[]): void;
  /** Calls `run` when the current turn of the event loop is over. */
  afterTurn(run: () => void): void;
}

/** A batch that has been acknowledged, or may have been lost. */
export interface Settled<Call> {
  /** Batches are numbered in the order in which they were begun. */
  readonly number: number;
  /** One entry for each message that was added with a call. */
  readonly calls: readonly Call[];
}

interface Batch<Call> extends Settled<Call> {
  readonly lane: Lane<Call>;
  readonly calls: Call[];
  readonly made: number;
  deadline: number;
  count: number;
  bytes: number;
}

/** The way from this node to one member. */
export interface Lane<Call> extends Pick<CallCommand, 'node' | 'replyTo' | 'lane'> {
  /** The size of the messages that have been added, and are not settled yet. */
  unsettledBytes: number;
  settled(batch: Settled<Call>, failure: BatchFailure | undefined): void;
}

interface OpenBatch {
  readonly batch: Batch<unknown>;
  readonly writer: MsgpackWriter;
}

/**
 * Messages wait for the end of the turn, unless none were sent for `idleMs`, or the oldest has waited
 * for `waitMs`. So a turn that blocks for long doesn't hold back what it has finished.
 */
const batching = { idleMs: 10, waitMs: 1 };

/** No message is added to a batch that has reached this size. */
const batchBytes = 128 * 1_024;

/** A larger payload ends its batch. Up to here, copying one costs less than a frame of its own. */
const largePayloadBytes = 32 * 1_024;

const spareWriterLimit = 16;

const sharedBufferBytes = 8 * 1_024;

/**
 * Encodes the messages of calls, and passes those of one turn to the engine together. Passing an
 * object between threads costs more than encoding and decoding it.
 */
export class Batches {
  readonly #host: BatchesHost;
  readonly #open = new Map<Lane<unknown>, OpenBatch>();
  readonly #unsettled = new Map<number, Batch<unknown>>();
  readonly #spareWriters: MsgpackWriter[] = [];
  #closed: CallCommand[] = [];
  #lastNumber = 0;
  /** A message that is added after this time is sent at once. */
  #flushAtMs = Number.NEGATIVE_INFINITY;
  #isFlushDue = false;

  constructor(host: BatchesHost) {
    this.#host = host;
  }

  get lastNumber(): number {
    return this.#lastNumber;
  }

  /** Returns the time from which the timeout of the next call in a lane counts. */
  madeOf<Call>(lane: Lane<Call>): number {
    return this.#openFor(lane).batch.made;
  }

  /**
   * Copies a message into the lane's next batch.
   *
   * @param deadline When the message becomes useless, in milliseconds since the epoch.
   * @param call Comes back when the batch is settled.
   */
  add<Call>(lane: Lane<Call>, message: CallMessage, deadline: number, call?: Call): void {
    const open = this.#openFor(lane);
    const { batch, writer } = open;
    const payload = writeHeader(writer, message, false);
    const isLarge = payload !== undefined && payload.length > largePayloadBytes;
    if (payload !== undefined && !isLarge) writer.raw(payload);
    const bytes = writer.length + (isLarge ? payload.length : 0);
    lane.unsettledBytes += bytes - batch.bytes;
    batch.bytes = bytes;
    batch.count += 1;
    batch.deadline = Math.max(batch.deadline, deadline);
    if (call !== undefined) batch.calls.push(call);
    if (isLarge) this.#close(open, payload);
    else if (batch.count === frameMessageLimit || bytes >= batchBytes) this.#close(open);
    const nowMs = performance.now();
    this.#flushAtMs = Math.min(this.#flushAtMs, nowMs + batching.waitMs);
    // The engine can encrypt a large message while this thread makes the next.
    if (isLarge || nowMs >= this.#flushAtMs) this.flush();
    else this.#flushAfterTurn();
  }

  flush(): void {
    for (const open of this.#open.values()) this.#close(open);
    const batches = this.#closed;
    if (batches.length === 0) return;
    this.#closed = [];
    this.#host.send(batches);
    this.#flushAtMs = performance.now() + batching.idleMs;
  }

  settle(number: number, failure: BatchFailure | undefined): void {
    const batch = this.#unsettled.get(number);
    if (batch === undefined) throw new Error(`batch ${number} is not on its way`);
    this.#unsettled.delete(number);
    batch.lane.unsettledBytes -= batch.bytes;
    batch.lane.settled(batch, failure);
  }

  #flushAfterTurn(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    this.#host.afterTurn(() => {
      this.#isFlushDue = false;
      this.flush();
    });
  }

  #openFor(lane: Lane<unknown>): OpenBatch {
    let open = this.#open.get(lane);
    if (open !== undefined) return open;
    this.#lastNumber += 1;
    const number = this.#lastNumber;
    open = {
      batch: { number, lane, calls: [], made: Date.now(), deadline: 0, count: 0, bytes: 0 },
      writer: this.#spareWriters.pop() ?? new MsgpackWriter(),
    };
    this.#open.set(lane, open);
    return open;
  }

  /** @param last The payload of the last message, if it is not in the writer. */
  #close({ batch, writer }: OpenBatch, last?: Uint8Array): void {
    const { number, count, made, deadline, bytes } = batch;
    const { node, replyTo, lane } = batch.lane;
    // It needs a buffer of its own, which is cloned or transferred whole.
    const content = new Uint8Array(Buffer.allocUnsafeSlow(bytes).buffer);
    content.set(writer.view());
    if (last !== undefined) content.set(last, writer.length);
    writer.reset();
    if (this.#spareWriters.length < spareWriterLimit) this.#spareWriters.push(writer);
    this.#open.delete(batch.lane);
    this.#unsettled.set(number, batch);
    this.#closed.push({
      type: 'batch',
      batch: number,
      node,
      replyTo,
      lane,
      content,
      count,
      made,
      deadline,
    });
  }
}

/** Returns a received payload that is safe to retain. Like a `Buffer`, it may share a small buffer. */
export function keptPayload(payload: Uint8Array | undefined): Uint8Array | undefined {
  if (payload === undefined || payload.buffer.byteLength <= sharedBufferBytes) return payload;
  return ownedBytes(payload);
}
