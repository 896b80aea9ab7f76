const blockBytes = 512;

/** Maximum size of a sparse file's region map. */
const mapLimitBytes = 16 * 1_024 ** 2;

const zeros = Buffer.alloc(64 * 1_024);

/**
 * Expands a sparse file from a pax archive, which macOS tar writes by default. The entry starts
 * with decimal numbers, one per line: the number of data regions, then the offset and size of each.
 * The data starts at the next block boundary. See "PAX Format, Version 1.0" in the GNU tar manual.
 */
export class SparseFile {
  readonly #name: string;
  readonly #sizeBytes: number;
  readonly #output: (bytes: Uint8Array) => void;
  /** The numbers parsed so far, and the digits of the next one. */
  readonly #map: number[] = [];
  #digits = '';
  #mapBytes = 0;
  /** The index in `#map` of the next region's offset. */
  #next = 1;
  /** How much of the file has been written, and where its current region ends. */
  #position = 0;
  #regionEnd = 0;

  /** @param sizeBytes The expanded size, including holes. */
  constructor(name: string, sizeBytes: number, output: (bytes: Uint8Array) => void) {
    this.#name = name;
    this.#sizeBytes = sizeBytes;
    this.#output = output;
  }

  /** @throws {Error} If the data does not match the region map. */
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
    return new Error(`the archive is damaged at ${this.#name} (invalid sparse file map)`);
  }
}
