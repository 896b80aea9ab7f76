import { weightOf } from '../../wire/call-messages.js';
import type { Reader } from './callee.js';
import { streamWindowBytes } from './limits.js';

type Item = { readonly payload: Uint8Array | undefined };

/** The items of a stream that have arrived, and that the application hasn't read yet. */
export class ReceivedItems implements Reader {
  readonly #items: Item[] = [];
  #limit = streamWindowBytes.least;
  #count = 0;
  #receivedBytes = 0;
  #readBytes = 0;
  #end: { readonly type: 'complete' } | { readonly type: 'failed'; error: unknown } | undefined;
  #wake = (): void => {};
  readonly #failed: (error: unknown) => void;

  /** @param failed Called at once, whereas `take` throws only after the earlier items. */
  constructor(failed: (error: unknown) => void) {
    this.#failed = failed;
  }

  get stream(): this {
    return this;
  }

  /** See the message `pull`. */
  get limit(): number {
    return this.#limit;
  }

  /** The number of items that have arrived. */
  get count(): number {
    return this.#count;
  }

  /** Whether the responder may send another item. */
  get hasRoom(): boolean {
    return this.#receivedBytes < this.#limit;
  }

  get isWaiting(): boolean {
    return this.#items.length === 0 && this.#end === undefined;
  }

  add(payload: Uint8Array | undefined): void {
    this.#items.push({ payload });
    this.#count += 1;
    this.#receivedBytes += weightOf(payload);
    this.#wake();
  }

  complete(): void {
    this.#end = { type: 'complete' };
    this.#wake();
  }

  respond(payload: Uint8Array | undefined): void {
    this.add(payload);
    this.complete();
  }

  fail(error: unknown): void {
    this.#end = { type: 'failed', error };
    this.#failed(error);
    this.#wake();
  }

  /** Resolves once `isWaiting` is false. */
  arrival(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }

  /** Returns the next item, or undefined after the last. Throws if the stream has failed there. */
  take(): Item | undefined {
    const item = this.#items.shift();
    if (item !== undefined) this.#readBytes += weightOf(item.payload);
    else if (this.#end?.type === 'failed') throw this.#end.error;
    return item;
  }

  /** Raises the limit if enough has been read to be worth a message, and returns whether it did. */
  widen(): boolean {
    const { least, most } = streamWindowBytes;
    const windowBytes = Math.min(most, Math.max(least, this.#readBytes));
    const limit = this.#readBytes + windowBytes;
    if (limit - this.#limit < windowBytes / 4) return false;
    this.#limit = limit;
    return true;
  }
}
