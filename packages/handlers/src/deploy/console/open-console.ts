import { Readable } from 'node:stream';
import { isDeepStrictEqual } from 'node:util';
import { within } from '@tserf/agent/experimental';
import { CallError } from '@tserf/agent/plugin';
import type { SessionIo } from '../../shared/sessions/session.js';
import type { AppConsole, TerminalSize } from '../app/console.js';
import { type Channel, encodeFrame } from './frames.js';
import { type ConsolePoll, pageBytes, type RunTerms } from './protocol.js';

/**
 * How long a poll waits for output, such as the echo of its key. It is short, because a connection
 * serves one request at a time, so the next key waits too.
 */
const holdMs = 20;

/** The node's end of one `tserf run`: it turns polls into streams. */
export class OpenConsole implements AppConsole {
  readonly command: AppConsole['command'];
  readonly terminal: AppConsole['terminal'];
  readonly signal: AbortSignal;
  readonly stdin = new Readable({ highWaterMark: pageBytes, read: () => this.#onProgress?.() });
  readonly #io: SessionIo;
  #hasInputEnded = false;
  #writtenBytes = 0;
  #size: TerminalSize;
  #onResize: ((size: TerminalSize) => void) | undefined;
  #onProgress: (() => void) | undefined;

  constructor(
    terms: Pick<AppConsole, 'command'> & Pick<RunTerms, 'terminal'>,
    io: SessionIo,
    size: TerminalSize = { rows: 24, columns: 80 },
  ) {
    this.command = terms.command;
    this.signal = io.signal;
    this.#io = io;
    this.#size = size;
    if (terms.terminal !== undefined)
      this.terminal = {
        type: terms.terminal,
        watchSize: (listener) => {
          this.#onResize = listener;
          listener(this.#size);
        },
      };
  }

  get wantsInput(): boolean {
    return !this.#hasInputEnded && this.stdin.readableLength < pageBytes;
  }

  write = (channel: Channel, chunk: Uint8Array): Promise<void> | undefined => {
    const frame = encodeFrame(channel, chunk);
    this.#writtenBytes += frame.length;
    this.#onProgress?.();
    return this.#io.write(frame);
  };

  /** Applies a poll, and resolves when it is time to reply. */
  async receive(poll: ConsolePoll, input: Uint8Array): Promise<void> {
    if (input.length > (this.wantsInput ? pageBytes : 0))
      throw new CallError('INVALID_INPUT', 'more input than the command is ready for');
    if (input.length > 0) this.stdin.push(input);
    if (poll.endsInput && !this.#hasInputEnded) {
      this.#hasInputEnded = true;
      this.stdin.push(null);
    }
    if (poll.size !== undefined && !isDeepStrictEqual(poll.size, this.#size)) {
      this.#size = poll.size;
      this.#onResize?.(poll.size);
    }

    const hasOutput = () => poll.action !== 'wait' && this.#writtenBytes > poll.offset;
    const isUploading = this.terminal === undefined && (input.length > 0 || !this.wantsInput);
    const progress = new Promise<void>((resolve) => {
      this.#onProgress = () => {
        if (hasOutput() || (isUploading && this.wantsInput)) resolve();
      };
      this.#onProgress();
    });
    await within(holdMs, progress, undefined);
  }
}
