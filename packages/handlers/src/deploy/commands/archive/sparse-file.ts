const blockBytes = 512;

/** Maximum size of the list of a file's regions. */
const mapLimitBytes = 16 * 1_024 ** 2;

const zeros = Buffer.alloc(64 * 1_024);

/**
 * Expands a file with holes from a pax archive, as the tar of macOS writes it by default. The entry starts with decimal numbers on lines of
 * their own: the count of the regions with data, then the offset and the size of each. Their data follows from the next block on. See the
 * manual of GNU tar, "PAX Format, Version 1.0".
 */
export class SparseFile {
  readonly #name: string;
  readonly #sizeBytes: number;
  readonly #output: (bytes: Uint8Array) => void;
  /** The numbers that have been read, and the digits of the next one. */
  readonly #map: number[] = [];
  #digits = '';
  #mapBytes = 0;
  /** The index in `#map` of the next region's offset. */
  #next = 1;
  /** How much of the file has been written, and where its current region ends. */
  #position = 0;
  #regionEnd = 0;

  /** @param sizeBytes With the holes. */
  constructor(name: string, sizeBytes: number, output: (bytes: Uint8Array) => void) {
    this.#name = name;
    this.#sizeBytes = sizeBytes;
    this.#output = output;
  }

  /** @throws {Error} If the data does not match the list of regions. */
  write(bytes: Uint8Array): void {
    let at = 0;
    for (; at < bytes.length && !this.#hasMap; at += 1) this.#readMap(bytes[at] ?? 0);
    while (at < bytes.length) {
      if (!this.#seekData()) throw this.#damaged();
      const part = bytes.subarray(at, at + this.#regionEnd - this.#position);
      this.#append(part);
      at += part.length;
    }
  }

  /** @throws {Error} If data is missing. */
  end(): void {
    if (!this.#hasMap || this.#seekData()) throw this.#damaged();
    this.#fillTo(this.#sizeBytes);
  }

  get #hasNumbers(): boolean {
    return this.#map.length > 2 * (this.#map[0] ?? 0);
  }

  get #hasMap(): boolean {
    return this.#hasNumbers && this.#mapBytes % blockBytes === 0;
  }

  #readMap(byte: number): void {
    this.#mapBytes += 1;
    if (this.#hasNumbers) return;
    this.#digits += String.fromCharCode(byte);
    if (!/^\d{1,15}\n?$/.test(this.#digits) || this.#mapBytes > mapLimitBytes)
      throw this.#damaged();
    if (!this.#digits.endsWith('\n')) return;
    this.#map.push(Number(this.#digits));
    this.#digits = '';
  }

  /** Fills the holes before the next byte of data. Returns false if there is no more data. */
  #seekData(): boolean {
    while (this.#position >= this.#regionEnd) {
      const [offset, size] = this.#map.slice(this.#next, this.#next + 2);
      if (offset === undefined || size === undefined) return false;
      if (offset < this.#position || offset + size > this.#sizeBytes) throw this.#damaged();
      this.#fillTo(offset);
      this.#regionEnd = offset + size;
      this.#next += 2;
    }
    return true;
  }

  #fillTo(offset: number): void {
    while (this.#position < offset) this.#append(zeros.subarray(0, offset - this.#position));
  }

  #append(bytes: Uint8Array): void {
    this.#output(bytes);
    this.#position += bytes.length;
  }

  #damaged(): Error {
    return new Error(`the archive is damaged at ${this.#name} (invalid list of holes)`);
  }
}
