/** Up to this length, a loop over ASCII characters is faster than TextEncoder. */
const shortText = 40;
/** Up to this length, a loop is faster than `Uint8Array.set`. */
const shortBytes = 32;
const twoTo32 = 2 ** 32;
const encoder = new TextEncoder();
const noBytes = new Uint8Array(0);
const floatScratch = new DataView(new ArrayBuffer(8));

/**
 * Writes the same bytes as Serf, which uses pre-2013 msgpack with a single raw type for strings and
 * bytes (protocol/wire §2). A writer can be reused after `finish`. Methods throw a RangeError for
 * values that msgpack can't represent.
 */
export class MsgpackWriter {
  readonly #chunkBytes: number;
  #buffer: Uint8Array = noBytes;
  #start = 0;
  #end = 0;

  /**
   * Small results share buffers of `chunkBytes`, because an allocation costs more than the
   * encoding. Retaining a result retains its whole buffer.
   */
  constructor(chunkBytes = 2_048) {
    this.#chunkBytes = chunkBytes;
  }

  /** The number of bytes written since the last `finish`. */
  get length(): number {
    return this.#end - this.#start;
  }

  /** Discards everything written since the last `finish`. */
  reset(): void {
    this.#end = this.#start;
  }

  /** Returns the written bytes and empties the writer. */
  finish(): Uint8Array {
    const result = this.view();
    this.#start = this.#end;
    // Switch to a new buffer after a large result, so that later small results don't keep the large
    // buffer in memory.
    if (this.#buffer.length > this.#chunkBytes) this.#replaceBuffer(noBytes);
    return result;
  }

  /** The written bytes as a view that `reset` and the next write overwrite. */
  view(): Uint8Array {
    return this.#buffer.subarray(this.#start, this.#end);
  }

  mapHeader(count: number): this {
    return this.#header(count, 0x80, 0xde);
  }

  arrayHeader(count: number): this {
    return this.#header(count, 0x90, 0xdc);
  }

  /** Writes a map key. Struct fields must be written in byte order (protocol/wire §2.1). */
  key(name: string): this {
    return this.text(name);
  }

  text(value: string): this {
    const length = value.length;
    if (length > shortText) return this.#longText(value);
    this.#reserve(length + 3);
    const start = this.#end;
    this.#textHeader(length);
    const buffer = this.#buffer;
    let at = this.#end;
    for (let index = 0; index < length; index += 1) {
      const unit = value.charCodeAt(index);
      if (unit > 0x7f) {
        this.#end = start;
        return this.#longText(value);
      }
      buffer[at] = unit;
      at += 1;
    }
    this.#end = at;
    return this;
  }

  /** Writes a byte string. `undefined` becomes nil, which Go distinguishes from an empty string. */
  bytes(value: Uint8Array | undefined): this {
    if (value === undefined) return this.nil();
    const length = value.length;
    this.#reserve(length + 5);
    this.#textHeader(length);
    return this.raw(value);
  }

  /** Writes an integer from 0 to 2^53 − 1 in its shortest unsigned form. */
  uint(value: number): this {
    this.#reserve(9);
    if (!(value >= 0) || !Number.isSafeInteger(value))
      throw unencodable(value, 'an unsigned integer');
    if (value < 0x80) this.#put(value);
    else if (value < 0x100) this.#put2(0xcc, value);
    else if (value < 0x1_0000) this.#put3(0xcd, value);
    else if (value < twoTo32) this.#put5(0xce, value);
    else this.#put9(0xcf, Math.floor(value / twoTo32), value);
    return this;
  }

  /**
   * Writes an integer within ±(2^53 − 1), using the same widths as Go does for signed fields (d1,
   * d2 or d3 above 127).
   */
  int(value: number): this {
    this.#reserve(9);
    if (!Number.isSafeInteger(value)) throw unencodable(value, 'a signed integer');
    if (value >= -0x20 && value < 0x80) this.#put(value & 0xff);
    else if (value >= -0x80 && value < 0) this.#put2(0xd0, value);
    else if (value >= -0x8000 && value < 0x8000) this.#put3(0xd1, value);
    else if (value >= -0x8000_0000 && value < 0x8000_0000) this.#put5(0xd2, value);
    else this.#put9(0xd3, Math.floor(value / twoTo32), value);
    return this;
  }

  bool(value: boolean): this {
    this.#reserve(1);
    this.#put(value ? 0xc3 : 0xc2);
    return this;
  }

  nil(): this {
    this.#reserve(1);
    this.#put(0xc0);
    return this;
  }

  /** Always 8 bytes, as in Go. */
  float64(value: number): this {
    this.#reserve(9);
    floatScratch.setFloat64(0, value);
    this.#put9(0xcb, floatScratch.getUint32(0), floatScratch.getUint32(4));
    return this;
  }

  /** Writes a single raw byte, such as a message type. */
  byte(value: number): this {
    this.#reserve(1);
    this.#put(value);
    return this;
  }

  /** Writes bytes that are already encoded. */
  raw(value: Uint8Array): this {
    const length = value.length;
    this.#reserve(length);
    if (length > shortBytes) this.#buffer.set(value, this.#end);
    else this.#copyShort(value, length);
    this.#end += length;
    return this;
  }

  #copyShort(value: Uint8Array, length: number): void {
    const buffer = this.#buffer;
    const at = this.#end;
    for (let index = 0; index < length; index += 1) buffer[at + index] = value[index] as number;
  }

  #header(count: number, fix: number, wide: number): this {
    this.#reserve(5);
    if (count < 16) this.#put(fix | count);
    else if (count < 0x1_0000) this.#put3(wide, count);
    else this.#put5(wide + 1, count);
    return this;
  }

  #textHeader(length: number): void {
    if (length < 32) this.#put(0xa0 | length);
    else if (length < 0x1_0000) this.#put3(0xda, length);
    else this.#put5(0xdb, length);
  }

  #longText(value: string): this {
    // A UTF-16 code unit needs at most three bytes. The header size depends on the encoded length,
    // so encode first and then move the text into place.
    this.#reserve(value.length * 3 + 5);
    const from = this.#end + 5;
    const { written } = encoder.encodeInto(value, this.#buffer.subarray(from));
    this.#textHeader(written);
    this.#buffer.copyWithin(this.#end, from, from + written);
    this.#end += written;
    return this;
  }

  #put(byte: number): void {
    this.#buffer[this.#end] = byte;
    this.#end += 1;
  }

  #put2(mark: number, value: number): void {
    this.#put(mark);
    this.#put(value & 0xff);
  }

  #put3(mark: number, value: number): void {
    this.#put(mark);
    this.#put((value >> 8) & 0xff);
    this.#put(value & 0xff);
  }

  #put5(mark: number, value: number): void {
    this.#put(mark);
    this.#put32(value);
  }

  #put9(mark: number, high: number, low: number): void {
    this.#put(mark);
    this.#put32(high);
    this.#put32(low);
  }

  /**
   * Writes the low 32 bits. This works for larger numbers because bitwise operators work modulo
   * 2^32.
   */
  #put32(value: number): void {
    this.#put((value >>> 24) & 0xff);
    this.#put((value >>> 16) & 0xff);
    this.#put((value >>> 8) & 0xff);
    this.#put(value & 0xff);
  }

  #reserve(bytes: number): void {
    if (this.#end + bytes <= this.#buffer.length) return;
    const { length } = this;
    this.#replaceBuffer(new Uint8Array(Math.max(this.#chunkBytes, 2 * length + bytes)));
  }

  #replaceBuffer(buffer: Uint8Array): void {
    const written = this.view();
    buffer.set(written);
    this.#buffer = buffer;
    this.#start = 0;
    this.#end = written.length;
  }
}

function unencodable(value: number, kind: string): RangeError {
  return new RangeError(`${value} cannot be encoded as ${kind}`);
}
