import { DroppingQueue, type QueueLimits } from '../engine/thread/dropping-queue.js';
import { ClusterError } from './cluster-error.js';

/** Limits on one consumer's unread events. Beyond them, its stream ends with an error. */
const unreadLimits: QueueLimits = { items: 16_384, bytes: 64 * 1_024 * 1_024 };

/**
 * An async iterator over the events for one consumer. Events that arrive before the first `next`
 * are buffered.
 */
export class EventStream<T> implements AsyncIterableIterator<T> {
  readonly #onClose: (stream: EventStream<T>) => void;
  readonly #unread: DroppingQueue<T>;
  #dropped = 0;
  #waiting: {
    resolve: (result: IteratorResult<T>) => void;
    reject: (error: Error) => void;
  }[] = [];
  #end: { readonly error: Error | undefined } | undefined;

  /**
   * Calls `onClose` when the stream ends or the consumer stops. `weigh` returns the size of an
   * event in bytes.
   */
  constructor(
    onClose: (stream: EventStream<T>) => void,
    weigh: (event: T) => number,
    limits: QueueLimits = unreadLimits,
  ) {
    this.#onClose = onClose;
    this.#unread = new DroppingQueue(limits, weigh);
  }

  get dropped(): number {
    return this.#dropped;
  }

  push(event: T): void {
    if (this.#end !== undefined) return;
    const reader = this.#waiting.shift();
    if (reader !== undefined) reader.resolve({ done: false, value: event });
    else if (this.#unread.hasRoomFor(event)) this.#unread.add(event);
    else {
      this.#dropped += 1;
      const text = `the iterator fell more than ${this.#unread.size} events behind, and has missed the later ones (read faster, or use a listener and a queue of your own)`;
      this.end(new ClusterError('EVENTS_LOST', text));
    }
  }

  /**
   * Ends the stream. Unread events can still be read; then the iteration ends, or throws `error`.
   */
  end(error?: Error): void {
    if (this.#end !== undefined) return;
    this.#end = { error };
    this.#onClose(this);
    for (const { resolve, reject } of this.#waiting.splice(0)) {
      if (error === undefined) resolve({ done: true, value: undefined });
      else reject(error);
    }
  }

  next(): Promise<IteratorResult<T>> {
    if (this.#unread.size > 0) {
      const value = this.#unread.shift() as T; // the queue is not empty
      return Promise.resolve({ done: false, value });
    }
    if (this.#end === undefined) {
      return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }));
    }
    const { error } = this.#end;
    return error === undefined
      ? Promise.resolve({ done: true, value: undefined })
      : Promise.reject(error);
  }

  return(): Promise<IteratorResult<T>> {
    this.end();
    this.#unread.take();
    return Promise.resolve({ done: true, value: undefined });
  }

  [Symbol.asyncIterator](): this {
    return this;
  }
}
