import type { Readable } from 'node:stream';

export interface TerminalSize {
  readonly rows: number;
  readonly columns: number;
}

export interface Terminal {
  /** The value of `TERM`. */
  readonly type: string;
  /** Calls the listener with the current size, and again after each change. */
  watchSize(listener: (size: TerminalSize) => void): void;
}

export type OutputName = 'stdout' | 'stderr';

/** A command of `tserf run`, with its connection to the operator. */
export interface AppConsole {
  /** The executable and its arguments. */
  readonly command: readonly [string, ...string[]];
  readonly terminal: Terminal | undefined;
  readonly stdin: Readable;
  /** Stops the command and all its processes. */
  readonly signal: AbortSignal;
  /**
   * While the operator is behind, each call returns the same promise. Wait for it before writing
   * more than `outputSlackBytes`. It also resolves when the signal aborts.
   */
  write(name: OutputName, chunk: Uint8Array): Promise<void> | undefined;
}

export const outputSlackBytes = 8 * 1_024 ** 2;

/** Forwards a command's output with backpressure, until both streams have ended. */
export async function forwardOutput(
  streams: Readonly<Record<OutputName, Readable>>,
  write: AppConsole['write'],
): Promise<void> {
  const forward = async (name: OutputName) => {
    for await (const chunk of streams[name]) await write(name, chunk);
  };
  await Promise.all([forward('stdout'), forward('stderr')]);
}
