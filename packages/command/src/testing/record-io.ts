import { Readable } from 'node:stream';
import type { Io, Signal } from '../output/io.js';

/** A fake `Io`, with functions to read its output and to simulate signals and key presses. */
export interface Recording {
  readonly io: Io;
  readonly stdout: () => string;
  readonly stderr: () => string;
  /**
   * Delivers a signal. Returns `false` if there is no listener, in which case a real process would
   * terminate.
   */
  readonly signal: (signal: Signal) => boolean;
  readonly press: (key: string) => void;
}

/** Options for {@link recordIo}. */
export interface TerminalOptions {
  readonly env?: Record<string, string>;
  /** Size of the terminal. If absent, the output is a pipe. */
  readonly size?: { readonly columns: number; readonly rows: number };
  /** The contents of standard input. */
  readonly input?: Uint8Array;
  /** The bytes of the last argument. */
  readonly lastArgument?: Uint8Array;
}

/** Creates a fake terminal or pipe that records its output. */
export function recordIo(options: TerminalOptions = {}): Recording {
  const { env = {}, size, input = new Uint8Array() } = options;
  const written = { stdout: '', stderr: '' };
  const listeners = new Map<Signal, Set<() => void>>();
  const keyListeners = new Set<(key: string) => void>();
  const sink = (name: 'stdout' | 'stderr') => ({
    write(text: string | Uint8Array) {
      written[name] += Buffer.from(text).toString();
    },
    isTTY: size !== undefined,
    ...size,
  });
  const io: Io = {
    stdout: sink('stdout'),
    stderr: sink('stderr'),
    env,
    onSignal(signal, listener) {
      const set = listeners.get(signal) ?? new Set();
      listeners.set(signal, set.add(listener));
      return () => set.delete(listener);
    },
    outliveOutput: () => {},
    onKey:
      size === undefined
        ? undefined
        : (listener) => {
            keyListeners.add(listener);
            return () => keyListeners.delete(listener);
          },
    input: Readable.from(input.length === 0 ? [] : [input]),
    lastArgument: () => options.lastArgument,
  };
  return {
    io,
    stdout: () => written.stdout,
    stderr: () => written.stderr,
    signal(signal) {
      const called = [...(listeners.get(signal) ?? [])];
      for (const listener of called) listener();
      return called.length > 0;
    },
    press(key) {
      for (const listener of keyListeners) listener(key);
    },
  };
}
