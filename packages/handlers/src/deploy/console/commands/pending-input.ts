import type { Readable } from 'node:stream';
import { reasonOf } from '@tserf/agent/experimental';
import { CommandError } from '@tserf/command';
import { pageBytes } from '../protocol.js';

/** Reads standard input ahead, up to about one page. */
export class PendingInput {
  readonly #stream: Readable;
  #chunks: Uint8Array[] = [];
  #length = 0;
  #hasEnded = false;
  #error: Error | undefined;

  constructor(stream: Readable, onChange: () => void) {
    this.#stream = stream;
    stream.on('data', (chunk: Uint8Array) => {
      this.#chunks.push(chunk);
      this.#length += chunk.length;
      if (this.#length >= pageBytes) stream.pause();
      onChange();
    });
    stream.on('end', () => {
      this.#hasEnded = true;
      onChange();
    });
    stream.on('error', (error) => {
      this.#error = error;
      onChange();
    });
  }

  /** Whether `take` has bytes or the end to report. */
  get isReady(): boolean {
    return this.#length > 0 || this.#hasEnded;
  }

  /** @throws {CommandError} If reading has failed, which the command must not take for the end. */
  take(): { readonly bytes: Uint8Array; readonly isLast: boolean } {
    if (this.#error !== undefined)
      throw new CommandError(`cannot read standard input: ${reasonOf(this.#error)}`);
    const all = Buffer.concat(this.#chunks);
    const rest = all.subarray(pageBytes);
    this.#chunks = [rest];
    this.#length = rest.length;
    if (rest.length < pageBytes) this.#stream.resume();
    return { bytes: all.subarray(0, pageBytes), isLast: this.#hasEnded && rest.length === 0 };
  }

  close(): void {
    this.#stream.pause();
  }
}
