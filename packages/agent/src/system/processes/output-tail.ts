/**
 * Chunks are concatenated once there are more than this many, because each chunk has a memory
 * overhead.
 */
const chunkLimit = 1_000;

/** Keeps the tail of an arbitrarily long output. */
export class OutputTail {
  readonly #limitBytes: number;
  #chunks: Uint8Array[] = [];
  #keptBytes = 0;
  /** The size of the whole output. */
  writtenBytes = 0;

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  add(chunk: Uint8Array): void {
    this.writtenBytes += chunk.length;
    this.#keptBytes += chunk.length;
    this.#chunks.push(chunk);
    if (this.#keptBytes <= 2 * this.#limitBytes && this.#chunks.length <= chunkLimit) return;
    this.#chunks = [this.bytes()];
    this.#keptBytes = Math.min(this.#keptBytes, this.#limitBytes);
  }

  /** Returns the last `limitBytes` bytes, or fewer. */
  bytes(): Uint8Array {
    const kept = Buffer.concat(this.#chunks);
    return new Uint8Array(kept.subarray(Math.max(0, kept.length - this.#limitBytes)));
  }
}
