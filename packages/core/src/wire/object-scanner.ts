import { DecodeError } from './decode-error.js';
import { freeBytes } from './free-bytes.js';
import { extentAt } from './msgpack-reader.js';

const nothing = new Uint8Array(0);

/** Each chunk takes some 200 bytes besides its content, which matters when a peer sends single bytes. */
const chunkLimit = 1_000;

/**
 * Finds the end of each msgpack object in a stream without any other framing. It takes chunks as they arrive and looks at
 * each value once, so its work is linear in the received bytes, for any size of the chunks. It only keeps received bytes,
 * and copies those of a long value once, when all of them are here.
 *
 * `next` and `take` return views that stay valid; pushed chunks belong to the scanner, which may free them. After `undefined`, push more and
 * call the same method again. Raises DecodeError: BAD_BODY for an invalid value, TOO_LARGE as soon as an object announces
 * more than `maxBytes`. The stream cannot be read any further then.
 */
export class ObjectScanner {
  readonly #maxBytes: number;
  /** Received bytes in one piece. They are in `store` if they came in several chunks. */
  #received: Uint8Array = nothing;
  #store: Uint8Array = nothing;
  /** The chunks behind them, which are appended when `needed` bytes are pending, or when there are many. */
  #chunks: Uint8Array[] = [];
  #pending = 0;
  #needed = 0;
  /** The position of the first byte that was not returned yet. */
  #start = 0;
  /** The position of the next value. */
  #at = 0;
  /** How many values the current object still needs, at least. */
  #missing = 1;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** The number of received bytes that were not returned yet. */
  get pending(): number {
    return this.#pending;
  }

  /** How many more bytes are certainly needed for the next result. */
  get lacking(): number {
    return Math.max(0, this.#needed - this.#pending);
  }

  /** All pending bytes as a view. They stay pending. */
  peek(): Uint8Array {
    return this.#received.subarray(this.#start);
  }

  push(chunk: Uint8Array): void {
    this.#chunks.push(chunk);
    this.#pending += chunk.length;
    if (this.#pending >= this.#needed || this.#chunks.length >= chunkLimit) this.#append();
  }

  /** The bytes of the next complete object; `undefined` until it has arrived. */
  next(): Uint8Array | undefined {
    while (this.#missing > 0) {
      const extent = extentAt(this.#received, this.#at);
      if (extent === undefined) return undefined;
      const end = this.#at + extent.bytes;
      const missing = this.#missing - 1 + extent.children;
      const bytes = end - this.#start + missing;
      if (bytes > this.#maxBytes) {
        throw new DecodeError('TOO_LARGE', `object larger than ${this.#maxBytes} bytes`);
      }
      if (end > this.#received.length) {
        this.#needed = bytes;
        return undefined;
      }
      this.#at = end;
      this.#missing = missing;
    }
    return this.#giveOut(this.#at);
  }

  /** The next `length` raw bytes between two objects; `undefined` until they have arrived. */
  take(length: number): Uint8Array | undefined {
    if (this.#at > this.#start) throw new Error('cannot take raw bytes inside an object');
    this.#needed = length;
    return this.#pending < length ? undefined : this.#giveOut(this.#start + length);
  }

  /** Frees what the scanner has copied. Neither it nor its views may be used afterwards. */
  free(): void {
    freeBytes(this.#store);
  }

  #giveOut(to: number): Uint8Array {
    const { buffer, byteOffset } = this.#received;
    const given = new Uint8Array(buffer, byteOffset + this.#start, to - this.#start);
    this.#pending -= given.length;
    this.#needed = 0;
    this.#start = to;
    this.#at = to;
    this.#missing = 1;
    return given;
  }

  #append(): void {
    const chunks = this.#chunks;
    this.#chunks = [];
    const kept = this.#received.length - this.#start;
    const [first = nothing] = chunks;
    if (kept === 0 && chunks.length === 1) this.#replace(first, nothing);
    else {
      const end = this.#received.length + this.#pending - kept;
      if (end > this.#store.length) {
        // The old store must stay as it is, because views of it were returned. Room for as much as was copied keeps the work linear.
        const store = new Uint8Array(Math.max(1_024, this.#pending + kept));
        store.set(this.peek());
        this.#replace(store.subarray(0, kept), store);
      }
      let at = this.#received.length;
      for (const chunk of chunks) {
        this.#store.set(chunk, at);
        at += chunk.length;
        if (chunk.length === chunk.buffer.byteLength) freeBytes(chunk);
      }
      this.#received = this.#store.subarray(0, at);
    }
  }

  /** `received` begins with the first pending byte. */
  #replace(received: Uint8Array, store: Uint8Array): void {
    this.#received = received;
    this.#store = store;
    this.#at -= this.#start;
    this.#start = 0;
  }
}
