import type { Readable } from 'node:stream';

/** An output destination: a process stream, or a recorder in tests. */
export interface TextSink {
  write(text: string | Uint8Array): unknown;
  /** The number of buffered bytes that the reader has not consumed yet. */
  readonly writableLength?: number | undefined;
  readonly isTTY?: boolean | undefined;
  /** The terminal's width and height in cells. Undefined if this is not a terminal. */
  readonly columns?: number | undefined;
  readonly rows?: number | undefined;
}

/** The signals that a command can listen for. */
export type Signal =
  'SIGINT' | 'SIGTERM' | 'SIGHUP' | 'SIGQUIT' | 'SIGUSR1' | 'SIGUSR2' | 'SIGWINCH';

/** The parts of the process that a command may use. */
export interface Io {
  readonly stdout: TextSink;
  readonly stderr: TextSink;
  readonly env: Readonly<Record<string, string | undefined>>;
  /**
   * Calls `listener` for each occurrence of the signal, until the returned function is called. As
   * in Serf, SIGINT terminates a command that does not listen for it (protocol/command-line §6).
   */
  onSignal(signal: Signal, listener: () => void): () => void;
  /**
   * Ignores write errors from now on, so that an agent keeps running if its disk is full or the
   * process reading its output has exited.
   */
  outliveOutput(): void;
  /**
   * Calls `listener` for each key press, without echo, until the returned function is called. In
   * the meantime, Ctrl-C arrives as the key `\x03` instead of a signal. Undefined if stdin is not a
   * terminal.
   */
  readonly onKey?: ((listener: (key: string) => void) => () => void) | undefined;
  /** Standard input. */
  readonly input: Readable;
  /**
   * Returns the raw bytes of the last argument, or `undefined` if the OS does not provide them. In
   * `args`, invalid UTF-8 is replaced with U+FFFD.
   */
  lastArgument(): Uint8Array | undefined;
}

/**
 * Calls `listener` on SIGINT, SIGTERM and SIGHUP (sent when the terminal or its connection closes).
 * Returns a function that removes the listener.
 */
export function onStopSignal(io: Io, listener: () => void): () => void {
  const stops = (['SIGINT', 'SIGTERM', 'SIGHUP'] as const).map((each) =>
    io.onSignal(each, listener),
  );
  return () => {
    for (const stop of stops) stop();
  };
}
