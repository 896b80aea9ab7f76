import { readSync } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { RandomAccessReader } from 'yauzl';

const blockBytes = 256 * 1_024;

/**
 * A random-access reader for yauzl. It replaces yauzl's own reader, which throws an uncatchable
 * exception on a corrupt 64-bit offset.
 */
export class ZipReader extends RandomAccessReader {
  readonly #file: FileHandle;

  constructor(file: FileHandle) {
    super();
    this.#file = file;
  }

  override read(
    buffer: Buffer,
    offset: number,
    length: number,
    position: number,
    done: (error: Error | null, bytesRead?: number) => void,
  ): void {
    try {
      process.nextTick(done, null, readSync(this.#file.fd, buffer, offset, length, position));
    } catch (error) {
      process.nextTick(done, error);
    }
  }

  override createReadStream({ start, end }: { start: number; end: number }): Readable {
    return Readable.from(this.#blocks(start, end), { objectMode: false });
  }

  /** Reads `length` bytes at `position`, or fewer if it reaches the end of the file. */
  bytesAt(position: number, length: number): Buffer {
    const buffer = Buffer.allocUnsafe(length);
    return buffer.subarray(0, readSync(this.#file.fd, buffer, 0, length, position));
  }

  *#blocks(start: number, end: number): Generator<Buffer> {
    for (let at = start; at < end; at += blockBytes)
      yield this.bytesAt(at, Math.min(blockBytes, end - at));
  }
}
