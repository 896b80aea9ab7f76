import { DecodeError, Decoder, type DecoderOptions } from '@msgpack/msgpack';

/** Messages of the protocol nest at most five levels. */
const maxDepth = 32;

/** With `onCopied`, nothing shares a buffer of this size, so that the reader and the receiver of an object can each free their own. */
const largeBytes = 16 * 1_024;

const zeros = (count: number) => new Array<number>(count).fill(0);

/** For the bytes c0 to df, with which a value can begin: how many bytes hold its length. */
const lengthBytes = [0, 0, 0, 0, 1, 2, 4, 1, 2, 4, ...zeros(15), 1, 2, 4, 2, 4, 2, 4];
/** For the same bytes: how many more bytes the value has. */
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

/** The library refuses the key `__proto__`, but any member may have a tag with this name. */
export const protoKey = '__proto__\0';

/** Text stays bytes: some clients send payloads as text, and text need not be UTF-8. */
const options: DecoderOptions = {
  rawStrings: true,
  useBigInt64: true,
  keyDecoder: {
    canBeCached: (length) => length === '__proto__'.length,
    decode(bytes, start, length) {
      const key = Buffer.from(bytes.subarray(start, start + length)).toString();
      return key === '__proto__' ? protoKey : key;
    },
  },
};

/**
 * Reads objects from a stream without any other framing (protocol/rpc §4). The library allocates a list by its claimed
 * length, so it only gets objects that have arrived completely. Throws a DecodeError for invalid bytes and for objects above
 * the limits; the stream cannot be read any further then.
 */
export class ObjectReader {
  /** The largest object. May be changed between two objects. */
  maxBytes: number;
  readonly #decoder = new Decoder(options);
  #chunks: Buffer[] = [];
  #receivedBytes = 0;
  /** The position of the next value, which may not have arrived. */
  #at = 0;
  /** How many values each open list and map still needs, outermost first. */
  readonly #open: number[] = [];
  readonly #onCopied: ((chunk: Buffer) => void) | undefined;
  readonly #maxValues: number;
  #values = 0;

  /**
   * `onCopied` gets chunks that are no longer needed, and may free a buffer of 16 KiB or more that a chunk mostly fills. `maxValues` is for
   * all lists and maps of an object together.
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

  /** The next object and its size; `undefined` until it has arrived. */
  next(): { readonly object: unknown; readonly size: number } | undefined {
    // A large payload arrives in many chunks, which are joined once.
    if (this.#receivedBytes < Math.max(1, this.#at)) return undefined;
    if (this.#chunks.length !== 1) this.#join();
    const received = this.#chunks[0] as Buffer;
    while (this.#at === 0 || this.#open.length > 0) {
      if (!this.#passValue(received)) return undefined;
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

  /** Moves behind the next value, or into a list or map. Returns false when its length has not arrived. */
  #passValue(received: Buffer): boolean {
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

  /** A value has ended, and perhaps the lists and maps in which it was the last one. */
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
