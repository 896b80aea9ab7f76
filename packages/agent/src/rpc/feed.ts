import { encodeShared } from '@tserf/client/protocol';
import { after, MsgpackWriter, type Timer } from '@tserf/core/internal';
import type { Outbox } from './outbox.js';

/** Queued records are sent in batches of up to about this size. */
const batchBytes = 32 * 1024;

/** Drops within this interval are reported together. */
const reportMs = 5_000;

export interface FeedOptions<T> {
  readonly outbox: Outbox;
  /** Maximum number of queued records. */
  readonly limit: number;
  /** The header that precedes each record. */
  readonly header: Uint8Array;
  bodyOf(record: T): object;
  /** Called with the number of records dropped since the last call. */
  onDropped(count: number): void;
}

/**
 * A queue of records for one client. Adding a record never waits. When the queue is full, new
 * records are dropped and counted (protocol/rpc §11).
 */
export class Feed<T> {
  readonly #options: FeedOptions<T>;
  readonly #batch = new MsgpackWriter(batchBytes);
  #queue: T[] = [];
  #isSending = false;
  #isStopped = false;
  #dropped = 0;
  #reportTimer: Timer | undefined;

  constructor(options: FeedOptions<T>) {
    this.#options = options;
  }

  add(record: T): void {
    if (!this.#isFull) this.addAlways(record);
    else if (!this.#isStopped && this.#dropped++ === 0) {
      this.#reportTimer = after(reportMs, () => this.#reportDropped());
    }
  }

  /** Adds a record that may be dropped without being counted. */
  addOptional(record: T): void {
    if (!this.#isFull) this.addAlways(record);
  }

  /** Adds a record even when the queue is full. */
  addAlways(record: T): void {
    if (this.#isStopped) return;
    this.#queue.push(record);
    if (this.#isSending) return;
    this.#isSending = true;
    // Defer sending so that records added in the same tick are batched.
    queueMicrotask(() => void this.#sendAll());
  }

  /** Drops all queued records. */
  stop(): void {
    this.#isStopped = true;
    this.#queue = [];
    this.#reportTimer?.cancel();
    // Defer the report, because it writes a log record and this may be a monitor's queue.
    queueMicrotask(() => this.#reportDropped());
  }

  get #isFull(): boolean {
    return this.#queue.length >= this.#options.limit;
  }

  #reportDropped(): void {
    const count = this.#dropped;
    this.#dropped = 0;
    if (count > 0) this.#options.onDropped(count);
  }

  async #sendAll(): Promise<void> {
    while (this.#queue.length > 0) await this.#options.outbox.send(this.#nextBatch());
    this.#isSending = false;
  }

  #nextBatch(): Uint8Array {
    const { header, bodyOf } = this.#options;
    let taken = 0;
    for (const record of this.#queue) {
      this.#batch.raw(header).raw(encodeShared(bodyOf(record)));
      taken++;
      if (this.#batch.length >= batchBytes) break;
    }
    this.#queue.splice(0, taken);
    return this.#batch.finish();
  }
}
