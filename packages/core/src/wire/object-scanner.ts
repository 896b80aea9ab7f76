import { DecodeError } from './decode-error.js';
import { freeBytes } from './free-bytes.js';
import { extentAt } from './msgpack-reader.js';

const nothing = new Uint8Array(0);

/**
 * Maximum number of buffered chunks. Each has about 200 bytes of overhead, which matters if a peer
 * sends single bytes.
 */
const chunkLimit = 1_000;

/**
 * Finds the boundaries of msgpack objects in an unframed stream. It takes chunks as they arrive and
 * visits each value once, so it runs in linear time regardless of chunk size. It only allocates for
 * bytes that were actually received, and copies a long value once, after all of it has arrived.
 *
 * `next` and `take` return views that stay valid. If they return `undefined`, push more data and
 * call the same method again. The scanner takes ownership of pushed chunks and may free them.
 *
 * Throws a DecodeError with BAD_BODY for an invalid value, or TOO_LARGE as soon as an object
 * declares more than `maxBytes`. The stream is unusable after that.
 */
export class ObjectScanner {
  readonly #maxBytes: number;
  /**
   * The received bytes as one contiguous view. It is backed by `#store` if they arrived in several
   * chunks.
   */
  #received: Uint8Array = nothing;
  #store: Uint8Array = nothing;
  /**
   * Chunks that arrived later. They are appended once `#needed` bytes are pending or `chunkLimit`
   * is reached.
   */
  #chunks: Uint8Array[] = [];
  #pending = 0;
  #needed = 0;
  /** The position of the first byte that was not returned yet. */
  #start = 0;
  /** The position of the next value. */
  #at = 0;
  /** A lower bound on the number of values left in the current object. */
  #missing = 1;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** The number of received bytes that were not returned yet. */
  get pending(): number {
    return this.#pending;
  }

  /** A lower bound on the additional bytes needed for the next result. */
  get missingBytes(): number {
    return Math.max(0, this.#needed - this.#pending);
  }

  /** Returns a view of the pending bytes without consuming them. */
  peek(): Uint8Array {
    return this.#received.subarray(this.#start);
  }

  push(chunk: Uint8Array): void {
    this.#chunks.push(chunk);
    this.#pending += chunk.length;
    if (this.#pending >= this.#needed || this.#chunks.length >= chunkLimit) this.#append();
  }

  /** Returns the next complete object, or `undefined` if it hasn't fully arrived. */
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
    return this.#consume(this.#at);
  }

  /**
   * Returns the next `length` raw bytes between two objects, or `undefined` if they haven't all
   * arrived.
   */
  take(length: number): Uint8Array | undefined {
    if (this.#at > this.#start) throw new Error('cannot take raw bytes inside an object');
    this.#needed = length;
    return this.#pending < length ? undefined : this.#consume(this.#start + length);
  }

  /** Frees the scanner's own buffer. Neither the scanner nor its views may be used afterward. */
  free(): void {
    freeBytes(this.#store);
  }

  /** Like `free`, but also for a chunk that needed no copy. No part of it may still be in use. */
  freeAll(): void {
    if (this.#received.length === this.#received.buffer.byteLength) freeBytes(this.#received);
    this.free();
  }

  #consume(to: number): Uint8Array {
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
        // Allocate a new store, because callers still hold views of the old one. Reserve as much
        // extra space as is being copied, which keeps the total work linear.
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

  /** `received` must start at the first pending byte. */
  #replace(received: Uint8Array, store: Uint8Array): void {
    this.#received = received;
    this.#store = store;
    this.#at -= this.#start;
    this.#start = 0;
  }
}
