import { DecodeError, Decoder, type DecoderOptions } from '@msgpack/msgpack';

/** Protocol messages nest at most five levels deep. */
const maxDepth = 32;

/**
 * When `onCopied` is set, buffers of this size or larger are never shared, so that the reader and
 * the consumer of an object can free their buffers independently.
 */
const largeBytes = 16 * 1_024;

const zeros = (count: number) => new Array<number>(count).fill(0);

/** Size of the length field for each MessagePack type byte from 0xc0 to 0xdf. */
const lengthBytes = [0, 0, 0, 0, 1, 2, 4, 1, 2, 4, ...zeros(15), 1, 2, 4, 2, 4, 2, 4];
/** Number of additional fixed bytes for the same type bytes. */
const fixedBytes = [
  ...zeros(7),
  1,
  1,
  1,
  4,
  8,
  1,
  2,
  4,
  8,
  1,
  2,
  4,
  8,
  2,
  3,
  5,
  9,
  17,
  ...zeros(7),
];

/** The library rejects these keys, but they are valid tag names, so it gets stand-ins for them. */
const reservedKeys = ['__proto__', 'constructor', 'prototype'];

/** Returns a key of a decoded map as it was sent. */
export function originalKey(key: string): string {
  return key.endsWith('\0') && reservedKeys.includes(key.slice(0, -1)) ? key.slice(0, -1) : key;
}

/**
 * Strings are left as bytes, because some clients send payloads as strings that need not be valid
 * UTF-8.
 */
const options: DecoderOptions = {
  rawStrings: true,
  useBigInt64: true,
  keyDecoder: {
    canBeCached: (length) => reservedKeys.some((key) => key.length === length),
    decode(bytes, start, length) {
      const key = Buffer.from(bytes.subarray(start, start + length)).toString();
      return reservedKeys.includes(key) ? `${key}\0` : key;
    },
  },
};

/**
 * Reads MessagePack objects from an unframed stream (protocol/rpc §4). The library preallocates
 * arrays by their declared length, so it is only given objects that have fully arrived. Throws a
 * DecodeError for invalid bytes and for objects that exceed the limits, after which the stream is
 * unusable.
 */
export class ObjectReader {
  /** Maximum size of an object. May be changed between objects. */
  maxBytes: number;
  readonly #decoder = new Decoder(options);
  #chunks: Buffer[] = [];
  #receivedBytes = 0;
  /** Offset of the next value, which may not have arrived yet. */
  #at = 0;
  /** Number of values remaining in each open array or map, outermost first. */
  readonly #open: number[] = [];
  readonly #onCopied: ((chunk: Buffer) => void) | undefined;
  readonly #maxValues: number;
  #values = 0;

  /**
   * `onCopied` is called with chunks that are no longer needed. It may free a buffer of 16 KiB or
   * more if the chunk fills most of it. `maxValues` limits the total number of values in all arrays
   * and maps of an object.
   */
  constructor(
    maxBytes: number,
    onCopied?: (chunk: Buffer) => void,
    maxValues = Number.POSITIVE_INFINITY,
  ) {
    this.#maxValues = maxValues;
    this.#onCopied = onCopied;
    this.maxBytes = maxBytes;
  }

  push(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.#receivedBytes += chunk.length;
  }

  /** Returns the next object and its size, or `undefined` if it has not fully arrived. */
  next(): { readonly object: unknown; readonly size: number } | undefined {
    // A large payload arrives in many chunks. Wait for all of them, so that they are concatenated
    // only once.
    if (this.#receivedBytes < Math.max(1, this.#at)) return undefined;
    if (this.#chunks.length !== 1) this.#join();
    const received = this.#chunks[0] as Buffer;
    while (this.#at === 0 || this.#open.length > 0) {
      if (!this.#skipValue(received)) return undefined;
    }
    const size = this.#at;
    if (size > received.length) return undefined;
    const bytes = received.subarray(0, size);
    const { byteLength } = bytes.buffer;
    const mustCopy = this.#onCopied !== undefined && byteLength >= largeBytes && size < byteLength;
    const object = this.#decoder.decode(mustCopy ? Buffer.from(bytes) : bytes);
    this.#chunks = size === received.length ? [] : [received.subarray(size)];
    this.#receivedBytes -= size;
    this.#at = 0;
    this.#values = 0;
    return { object, size };
  }

  #join(): void {
    const chunks = this.#chunks;
    this.#chunks = [Buffer.concat(chunks)];
    for (const chunk of chunks) this.#onCopied?.(chunk);
  }

  /**
   * Skips the next value, or enters an array or map. Returns false if its length has not arrived
   * yet.
   */
  #skipValue(received: Buffer): boolean {
    const at = this.#at;
    if (at >= received.length) return false;
    const head = received[at] as number;
    let end = at + 1;
    let values = 0;
    if (head >= 0xc0 && head < 0xe0) {
      const width = lengthBytes[head - 0xc0] as number;
      end += width;
      if (end > received.length) return false;
      const length = width === 0 ? 0 : received.readUIntBE(at + 1, width);
      if (head >= 0xde) values = length * 2;
      else if (head >= 0xdc) values = length;
      else end += length + (fixedBytes[head - 0xc0] as number);
    } else if (head >= 0xa0 && head < 0xc0) end += head - 0xa0;
    else if (head >= 0x90 && head < 0xa0) values = head - 0x90;
    else if (head >= 0x80 && head < 0x90) values = (head - 0x80) * 2;
    if (end + values > this.maxBytes) {
      throw new DecodeError(`object larger than ${this.maxBytes} bytes`);
    }
    this.#at = end;
    if (values > 0) this.#descend(values);
    else this.#closeValue();
    return true;
  }

  #descend(values: number): void {
    this.#values += values;
    if (this.#values > this.#maxValues) {
      throw new DecodeError(`object with more than ${this.#maxValues} values`);
    }
    if (this.#open.push(values) > maxDepth) {
      throw new DecodeError(`object nested deeper than ${maxDepth} levels`);
    }
  }

  /**
   * Completes a value, along with any enclosing arrays and maps of which it was the last element.
   */
  #closeValue(): void {
    const open = this.#open;
    for (let last = open.length - 1; last >= 0; last--) {
      const left = (open[last] as number) - 1;
      open[last] = left;
      if (left > 0) return;
      open.pop();
    }
  }
}
