// Gossip handles untrusted bytes, so it has this strict reader of its own, which also decodes a
// ping four times as fast as `@msgpack/msgpack`. RPC uses that library, but passes it an object
// only once it is complete and within the limits.

import { DecodeError } from './decode-error.js';
import { decodeUtf8 } from './utf8.js';

const twoTo32 = 2 ** 32;
const floatScratch = new DataView(new ArrayBuffer(8));

/** The field names of a map in their expected order, pre-encoded for fast comparison. */
export class FieldNames<Name extends string> {
  readonly names: readonly Name[];
  readonly encoded: readonly Uint8Array[];

  constructor(...names: Name[]) {
    const encoder = new TextEncoder();
    this.names = names;
    this.encoded = names.map((name) => encoder.encode(name));
  }
}

/**
 * Reads a sequence of msgpack values. It accepts the same input as Go's codec, including integers
 * of any width and nil as the zero value of any type (protocol/wire §2.2). It avoids copying, and
 * never allocates based on an unchecked length. Methods throw a DecodeError, with code TRUNCATED if
 * the input ends early.
 */
export class MsgpackReader {
  readonly #bytes: Uint8Array;
  readonly #end: number;
  #offset: number;
  #nextField = 0;

  constructor(bytes: Uint8Array, offset = 0) {
    this.#bytes = bytes;
    this.#offset = offset;
    this.#end = bytes.length;
  }

  /** The position of the next value. */
  get offset(): number {
    return this.#offset;
  }

  /** The number of unread bytes. */
  get remaining(): number {
    return this.#end - this.#offset;
  }

  /** Reads all remaining bytes and returns them as a view. */
  rest(): Uint8Array {
    return this.raw(this.remaining);
  }

  /** Reads `length` bytes that aren't a msgpack value, and returns them as a view. */
  raw(length: number): Uint8Array {
    const start = this.#take(length);
    return this.#view(start, start + length);
  }

  /** Consumes the next value if it is nil, and returns whether it was. */
  tryNil(): boolean {
    if (this.#peek() !== 0xc0) return false;
    this.#offset += 1;
    return true;
  }

  /**
   * Returns the number of entries that follow. Nil counts as an empty map, and an array throws
   * ARRAY_BODY.
   */
  mapHeader(): number {
    this.#nextField = 0;
    const head = this.#u8();
    if ((head & 0xf0) === 0x80) return this.#checkCount(head & 0x0f, 2);
    if (head === 0xc0) return 0;
    if (head === 0xde) return this.#checkCount(this.#u16(), 2);
    if (head === 0xdf) return this.#checkCount(this.#u32(), 2);
    if ((head & 0xf0) === 0x90 || head === 0xdc || head === 0xdd) {
      throw new DecodeError('ARRAY_BODY', 'expected a map, got an array');
    }
    throw this.#typeMismatch('a map', head);
  }

  /** Returns the number of elements that follow. Nil counts as an empty array. */
  arrayHeader(): number {
    const head = this.#u8();
    if ((head & 0xf0) === 0x90) return this.#checkCount(head & 0x0f, 1);
    if (head === 0xc0) return 0;
    if (head === 0xdc) return this.#checkCount(this.#u16(), 1);
    if (head === 0xdd) return this.#checkCount(this.#u32(), 1);
    throw this.#typeMismatch('an array', head);
  }

  /** Reads a map key. Returns `undefined` if it isn't one of `fields`. */
  field<Name extends string>(fields: FieldNames<Name>): Name | undefined {
    return fields.names[this.fieldIndex(fields)];
  }

  /**
   * Reads a map key without allocating a string, and returns its index in `fields` or −1. Senders
   * sort their fields, so the one after the previous match is tried first.
   */
  fieldIndex<Name extends string>(fields: FieldNames<Name>): number {
    const head = this.#u8();
    const length = this.#stringLength(head);
    if (length < 0) throw this.#typeMismatch('a string key', head);
    const start = this.#take(length);
    const guess = this.#nextField;
    const count = fields.names.length;
    for (let tried = 0; tried < count; tried += 1) {
      const index = guess + tried < count ? guess + tried : guess + tried - count;
      if (this.#equals(start, length, fields.encoded[index])) {
        this.#nextField = index + 1;
        return index;
      }
    }
    return -1;
  }

  /** Reads a map key as a string. Unlike `text` and `lossyText`, this rejects nil. */
  key(mode: 'strict' | 'lossy' = 'strict'): string {
    if (this.#peek() === 0xc0) throw this.#typeMismatch('a string key', 0xc0);
    return this.#text(mode === 'lossy');
  }

  /**
   * Reads a string from raw, str or bin, treating nil as empty. Throws BAD_TEXT for invalid UTF-8.
   */
  text(): string {
    return this.#text(false);
  }

  /** Like `text`, but returns `undefined` for invalid UTF-8. */
  readableText(): string | undefined {
    try {
      return this.text();
    } catch (error) {
      if (!(error instanceof DecodeError) || error.code !== 'BAD_TEXT') throw error;
      return undefined;
    }
  }

  /** Like `text`, but replaces invalid UTF-8 with U+FFFD. */
  lossyText(): string {
    return this.#text(true);
  }

  /**
   * Reads bytes from raw, str, bin or an array of small integers, as a view where possible. Nil
   * yields `undefined`.
   */
  bytes(): Uint8Array | undefined {
    const head = this.#u8();
    const length = this.#stringLength(head);
    if (length >= 0) {
      const start = this.#take(length);
      return this.#view(start, start + length);
    }
    if (head === 0xc0) return undefined;
    this.#offset -= 1;
    return this.#byteArray();
  }

  /** Like `bytes`, but copies if a view would retain a much larger packet. */
  bytesToKeep(): Uint8Array | undefined {
    const bytes = this.bytes();
    return bytes && ownedBytes(bytes);
  }

  /** Reads an integer from 0 to `max` (at most 2^53 − 1). Throws OUT_OF_RANGE otherwise. */
  uint(max: number): number {
    const head = this.#u8();
    const value = head < 0x80 ? head : this.#integer(head);
    if (value < 0 || value > max) {
      throw new DecodeError('OUT_OF_RANGE', `${value} is not between 0 and ${max}`);
    }
    return value;
  }

  /** Reads an integer within ±(2^53 − 1). */
  int(): number {
    const value = this.integer();
    if (Number.isSafeInteger(value)) return value;
    throw new DecodeError('OUT_OF_RANGE', `${value} is outside ±2^53`);
  }

  /** Reads any integer. Values outside ±(2^53 − 1) lose precision. */
  integer(): number {
    return this.#integer(this.#u8());
  }

  /** Reads a boolean, also accepting 1 and 0. */
  bool(): boolean {
    const head = this.#u8();
    if (head === 0xc3 || head === 1) return true;
    if (head === 0xc2 || head === 0 || head === 0xc0) return false;
    throw this.#typeMismatch('a boolean', head);
  }

  /** Reads a float of either width, or an integer. */
  float(): number {
    const head = this.#u8();
    if (head === 0xcb) {
      floatScratch.setUint32(0, this.#u32());
      floatScratch.setUint32(4, this.#u32());
      return floatScratch.getFloat64(0);
    }
    if (head === 0xca) {
      floatScratch.setUint32(0, this.#u32());
      return floatScratch.getFloat32(0);
    }
    return this.#integer(head);
  }

  /** Skips one value of any type, including nested values. */
  skip(): void {
    for (let values = 1; values > 0; values -= 1) {
      const extent = extentAt(this.#bytes, this.#offset);
      if (extent === undefined) throw truncated();
      this.#take(extent.bytes);
      values += extent.children;
    }
  }

  #text(lenient: boolean): string {
    const head = this.#u8();
    const length = this.#stringLength(head);
    if (length < 0) {
      if (head === 0xc0) return '';
      throw this.#typeMismatch('text', head);
    }
    const start = this.#take(length);
    return decodeUtf8(this.#bytes, start, start + length, lenient);
  }

  #byteArray(): Uint8Array {
    const values = new Uint8Array(this.arrayHeader());
    for (let index = 0; index < values.length; index += 1) values[index] = this.uint(0xff);
    return values;
  }

  #integer(head: number): number {
    if (head < 0x80) return head;
    if (head >= 0xe0) return head - 0x100;
    switch (head) {
      case 0xc0:
        return 0;
      case 0xcc:
        return this.#u8();
      case 0xcd:
        return this.#u16();
      case 0xce:
        return this.#u32();
      case 0xcf:
        return this.#u32() * twoTo32 + this.#u32();
      case 0xd0:
        return (this.#u8() << 24) >> 24;
      case 0xd1:
        return (this.#u16() << 16) >> 16;
      case 0xd2:
        return this.#u32() | 0;
      case 0xd3:
        return (this.#u32() | 0) * twoTo32 + this.#u32();
      default:
        throw this.#typeMismatch('an integer', head);
    }
  }

  /**
   * Returns the length of the raw, str or bin that starts with `head`, or −1 for any other type.
   */
  #stringLength(head: number): number {
    if ((head & 0xe0) === 0xa0) return head & 0x1f;
    switch (head) {
      case 0xc4:
      case 0xd9:
        return this.#u8();
      case 0xc5:
      case 0xda:
        return this.#u16();
      case 0xc6:
      case 0xdb:
        return this.#u32();
      default:
        return -1;
    }
  }

  #equals(start: number, length: number, name: Uint8Array | undefined): boolean {
    if (name === undefined || name.length !== length) return false;
    for (let index = 0; index < length; index += 1) {
      if (this.#bytes[start + index] !== name[index]) return false;
    }
    return true;
  }

  /** Returns a plain Uint8Array, even if the input is a Buffer. */
  #view(start: number, end: number): Uint8Array {
    const { buffer, byteOffset } = this.#bytes;
    return new Uint8Array(buffer, byteOffset + start, end - start);
  }

  /** Checks that the remaining input can hold `count` entries of at least `minBytes` each. */
  #checkCount(count: number, minBytes: number): number {
    if (count * minBytes > this.remaining) throw truncated();
    return count;
  }

  /** Advances by `length` bytes and returns the previous offset. */
  #take(length: number): number {
    const start = this.#offset;
    if (length > this.#end - start) throw truncated();
    this.#offset = start + length;
    return start;
  }

  #peek(): number {
    if (this.#offset >= this.#end) throw truncated();
    return this.#bytes[this.#offset] as number;
  }

  #u8(): number {
    const at = this.#offset;
    if (at >= this.#end) throw truncated();
    this.#offset = at + 1;
    return this.#bytes[at] as number;
  }

  #u16(): number {
    const at = this.#take(2);
    return ((this.#bytes[at] as number) << 8) | (this.#bytes[at + 1] as number);
  }

  #u32(): number {
    const at = this.#take(4);
    const bytes = this.#bytes;
    const high = ((bytes[at] as number) << 8) | (bytes[at + 1] as number);
    const low = ((bytes[at + 2] as number) << 8) | (bytes[at + 3] as number);
    return high * 0x1_0000 + low;
  }

  #typeMismatch(expected: string, head: number): DecodeError {
    const found = head.toString(16).padStart(2, '0');
    return new DecodeError('BAD_BODY', `expected ${expected}, got byte ${found}`);
  }
}

/**
 * Copies the bytes if their underlying buffer is more than twice as large, so that they don't
 * retain it.
 */
export function ownedBytes(bytes: Uint8Array): Uint8Array {
  return bytes.buffer.byteLength > 2 * bytes.length ? bytes.slice() : bytes;
}

function truncated(): DecodeError {
  return new DecodeError('TRUNCATED', 'truncated value');
}

/** The extent of a value. */
interface Extent {
  /** The size of the value in bytes, excluding nested values. */
  readonly bytes: number;
  /** The number of values in an array or map. */
  readonly children: number;
}

/**
 * Returns the extent of the value at `offset`, or `undefined` if its header is incomplete. Throws
 * BAD_BODY.
 */
export function extentAt(bytes: Uint8Array, offset: number): Extent | undefined {
  const first = bytes[offset];
  if (first === undefined) return undefined;
  const fixed = fixedExtents[first];
  if (fixed !== undefined) return fixed;
  if (first === 0xc1) throw new DecodeError('BAD_BODY', 'invalid byte c1');
  const end = offset + 1 + (lengthBytes[first - 0xc0] as number);
  if (end > bytes.length) return undefined;
  let length = 0;
  for (let at = offset + 1; at < end; at += 1) length = length * 0x100 + (bytes[at] as number);
  if (first >= 0xdc) return { bytes: end - offset, children: first < 0xde ? length : length * 2 };
  // An ext value has an extra type byte.
  const typeBytes = first >= 0xc7 && first <= 0xc9 ? 1 : 0;
  return { bytes: end - offset + typeBytes + length, children: 0 };
}

/** For first bytes c0 to df, the size of the length or count field that follows. */
const lengthBytes: readonly number[] = [
  ...[0, 0, 0, 0, 1, 2, 4, 1, 2, 4], // nil to ext
  ...[0, 0, 0, 0, 0, 0, 0, 0, 0, 0], // floats, integers
  ...[0, 0, 0, 0, 0, 1, 2, 4, 2, 4, 2, 4], // fixed ext, str, array, map
];

/** For first bytes c0 to d8, the total size of fixed-size values. */
const fixedBytes: readonly number[] = [
  ...[1, 0, 1, 1, 0, 0, 0, 0, 0, 0],
  ...[5, 9, 2, 3, 5, 9, 2, 3, 5, 9],
  ...[3, 4, 6, 10, 18],
];

/** Lookup table of the extents that can be determined from the first byte alone. */
const fixedExtents: readonly (Extent | undefined)[] = Array.from({ length: 256 }, (_, first) => {
  if (first < 0x80 || first >= 0xe0) return { bytes: 1, children: 0 };
  if (first < 0x90) return { bytes: 1, children: (first & 0x0f) * 2 };
  if (first < 0xa0) return { bytes: 1, children: first & 0x0f };
  if (first < 0xc0) return { bytes: 1 + (first & 0x1f), children: 0 };
  const bytes = fixedBytes[first - 0xc0];
  return bytes ? { bytes, children: 0 } : undefined;
});
