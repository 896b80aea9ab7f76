import type { Readable } from 'node:stream';

/** Where text is written: a stream of the process, or a recorder in tests. */
export interface TextSink {
  write(text: string | Uint8Array): unknown;
  /** How much has been written that the reader has not taken. */
  readonly writableLength?: number | undefined;
  readonly isTTY?: boolean | undefined;
  /** Width and height of the terminal in cells; absent when this is no terminal. */
  readonly columns?: number | undefined;
  readonly rows?: number | undefined;
}

export type Signal =
  | 'SIGINT'
  | 'SIGTERM'
  | 'SIGHUP'
  | 'SIGQUIT'
  | 'SIGUSR1'
  | 'SIGUSR2'
  | 'SIGWINCH';

/** The parts of the process that a command may use. */
export interface Io {
  readonly stdout: TextSink;
  readonly stderr: TextSink;
  readonly env: Readonly<Record<string, string | undefined>>;
  /**
   * Calls `listener` at every such signal until the returned function is called. SIGINT ends a command that does not
   * listen for it, as it ends Serf's (protocol/command-line §6).
   */
  onSignal(signal: Signal, listener: () => void): () => void;
  /**
   * From now on, output that cannot be written is dropped. An agent keeps running when its disk is full or the reader of
   * its output has ended.
   */
  outliveOutput(): void;
  /**
   * Calls `listener` with every key, without echo, until the returned function is called. Meanwhile Ctrl-C is the key
   * `\x03` instead of a signal. Absent when the input is no terminal.
   */
  readonly onKey?: ((listener: (key: string) => void) => () => void) | undefined;
  /** Standard input. */
  readonly input: Readable;
  /**
   * The bytes of the last argument as it was typed. In `args`, U+FFFD replaces bytes that are not UTF-8. `undefined`
   * where the system does not provide them.
   */
  lastArgument(): Uint8Array | undefined;
}

/** Listens to the signals that ask a command to end. SIGHUP comes when the terminal or its connection is closed. */
export function onStopSignal(io: Io, listener: () => void): () => void {
  const stops = (['SIGINT', 'SIGTERM', 'SIGHUP'] as const).map((each) =>
    io.onSignal(each, listener),
  );
  return () => {
    for (const stop of stops) stop();
  };
}
