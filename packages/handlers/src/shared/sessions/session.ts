import { reasonOf } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import { type Poll, type SessionEnd, silenceLimitMs } from './protocol.js';

/** The next part of a session's output. `end` is set on the last one. */
interface Page {
  /** Standard output, followed by `errorBytes` of standard error. */
  readonly output?: Uint8Array;
  readonly errorBytes?: number;
  readonly end?: SessionEnd | undefined;
}

interface Chunk {
  readonly bytes: Uint8Array;
  readonly stream: Stream;
}

export type Stream = 'stdout' | 'stderr';

/** A session's command has failed. */
export class CommandFailure extends TserfError {
  readonly exitStatus: number | undefined;

  constructor(message: string, exitStatus: number | undefined) {
    super('FAILED', message);
    this.exitStatus = exitStatus;
  }
}

/** The I/O interface for a session's work. */
export interface SessionIo {
  /**
   * Aborted when the CLI stops the session or disappears, or when the plugin stops. Its `reason` is
   * a string.
   */
  readonly signal: AbortSignal;
  /** Whether too much is unread, in which case `write` discards its chunk. */
  readonly isFull: boolean;
  /**
   * Returns a promise for backpressure if the reader has fallen behind. It resolves when the reader
   * catches up or the session is stopped.
   */
  write(chunk: Uint8Array, stream?: Stream): Promise<void> | undefined;
}

export interface SessionLimits {
  /** How many sessions of one type may run at once. */
  readonly running: number;
  /** A session is stopped after this time without a poll. */
  readonly silenceMs: number;
  /** Maximum output in one reply. */
  readonly pageBytes: number;
  /** See `isFull`. */
  readonly unreadBytes: number;
}

export const defaultLimits: SessionLimits = {
  running: 32,
  silenceMs: silenceLimitMs,
  pageBytes: 128 * 1_024,
  unreadBytes: 2 * 1_024 ** 2,
};

/** Work that runs on this node, plus the output that the CLI has not yet received. */
export class Session implements SessionIo {
  /** Resolves when the work has finished and `onEnd` is done. */
  readonly done: Promise<void>;
  readonly #stopping = new AbortController();
  readonly #limits: SessionLimits;
  #unread: Chunk[] = [];
  #unreadBytes = 0;
  /** The offset of `#unread` within the whole output. */
  #offset = 0;
  #caughtUp: { readonly promise: Promise<void>; resolve(): void } | undefined;
  #end: SessionEnd | undefined;

  constructor(
    work: (io: SessionIo) => Promise<void>,
    onEnd: (end: SessionEnd) => Promise<void>,
    limits = defaultLimits,
  ) {
    this.#limits = limits;
    this.done = work(this)
      .then(
        (): SessionEnd => ({ result: 'succeeded' }),
        (error): SessionEnd => ({
          result: 'failed',
          reason: reasonOf(error),
          ...(error instanceof CommandFailure && { exitStatus: error.exitStatus }),
        }),
      )
      .then(async (end) => {
        await onEnd(end);
        this.#end = end;
      });
  }

  get signal(): AbortSignal {
    return this.#stopping.signal;
  }

  get isRunning(): boolean {
    return this.#end === undefined;
  }

  get isFull(): boolean {
    return this.#unreadBytes > this.#limits.unreadBytes;
  }

  write(chunk: Uint8Array, stream: Stream = 'stdout'): Promise<void> | undefined {
    if (this.isFull) return undefined;
    this.#unread.push({ bytes: Buffer.from(chunk), stream });
    this.#unreadBytes += chunk.length;
    if (this.#unreadBytes <= 2 * this.#limits.pageBytes || this.signal.aborted) return undefined;
    if (this.#caughtUp === undefined) {
      let resolve = () => {};
      const promise = new Promise<void>((given) => {
        resolve = given;
      });
      this.#caughtUp = { promise, resolve };
    }
    return this.#caughtUp.promise;
  }

  stop(reason: string): void {
    this.#stopping.abort(reason);
    this.#resumeWriter();
  }

  answer({ offset, action }: Poll): Page {
    if (action === 'stop') this.stop('interrupted');
    const arrivedBytes = offset - this.#offset;
    if (action === 'wait' || arrivedBytes < 0 || arrivedBytes > this.#unreadBytes) return {};
    [, this.#unread] = split(this.#unread, arrivedBytes);
    this.#unreadBytes -= arrivedBytes;
    this.#offset = offset;
    const { pageBytes } = this.#limits;
    const isAll = this.#unreadBytes <= pageBytes;
    if (isAll) this.#resumeWriter();
    const [page] = split(this.#unread, pageBytes);
    const bytesOf = (wanted: Stream) =>
      Buffer.concat(page.flatMap(({ bytes, stream }) => (stream === wanted ? [bytes] : [])));
    const errors = bytesOf('stderr');
    const output = Buffer.concat([bytesOf('stdout'), errors]);
    return { output, errorBytes: errors.length, end: isAll ? this.#end : undefined };
  }

  #resumeWriter(): void {
    this.#caughtUp?.resolve();
    this.#caughtUp = undefined;
  }
}

/** Divides output after its first `count` bytes. */
function split(chunks: readonly Chunk[], count: number): [before: Chunk[], after: Chunk[]] {
  const before: Chunk[] = [];
  const after: Chunk[] = [];
  let remaining = count;
  for (const { bytes, stream } of chunks) {
    if (remaining > 0) before.push({ bytes: bytes.subarray(0, remaining), stream });
    if (remaining < bytes.length) after.push({ bytes: bytes.subarray(remaining), stream });
    remaining = Math.max(0, remaining - bytes.length);
  }
  return [before, after];
}
