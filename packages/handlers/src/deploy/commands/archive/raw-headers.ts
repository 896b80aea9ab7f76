/** The unit of a tar archive's headers and content. */
export const recordBytes = 512;

/** Keeps the bytes between two entries' content, because the parser drops unknown pax fields. */
export class RawHeaders {
  #bytes: Buffer = Buffer.alloc(0);
  /** The offsets in the archive at which `#bytes` starts, and at which the input ends. */
  #start = 0;
  #end = 0;

  /** The input after the last entry that was taken. */
  get rest(): Buffer {
    return this.#bytes;
  }

  push(block: Buffer): void {
    const wanted = block.subarray(Math.max(0, this.#start - this.#end));
    this.#bytes = this.#bytes.length === 0 ? wanted : Buffer.concat([this.#bytes, wanted]);
    this.#end += block.length;
  }

  /** Returns the headers of the entry whose content starts at `offset`. */
  take(offset: number, size: number): Buffer {
    const headers = this.#bytes.subarray(0, offset - this.#start);
    const next = offset + recordBytes * Math.ceil(size / recordBytes);
    this.#bytes = this.#bytes.subarray(next - this.#start);
    this.#start = next;
    return headers;
  }
}
