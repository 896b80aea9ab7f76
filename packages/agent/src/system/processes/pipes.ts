import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, constants, fstatSync, openSync } from 'node:fs';
import { within } from '@tserf/core/internal';
import { otherRuntime } from '../runtime.js';

/** On every system except Windows. */
export const shell = '/bin/sh';

/** Descriptors of the four ends of two pipes. The receiver must close them. */
export interface StandardPipes {
  /** The child's standard input, and the agent's end of it, which does not block. */
  readonly childInput: number;
  readonly input: number;
  /** The child's standard output and error, and the agent's end of them, which does not block. */
  readonly childOutput: number;
  readonly output: number;
}

/**
 * This shell makes two pipes and prints the id of the process that holds them as descriptors 4 and 5. It ends when its input is
 * closed.
 */
const script = `exec 3<&0
: | { exec 4<&0; : | { exec 5<&0; read pid rest </proc/self/stat; echo "$pid"; read line <&3; }; }`;

/** The shell answers within milliseconds, but a busy machine may leave it no time for seconds. */
const answerLimitMs = 30_000;

/**
 * Makes pipes for the standard channels of a child process. Resolves to undefined when that fails, for example because too many
 * files are open. The child then gets sockets.
 *
 * Node.js itself only offers sockets. On Linux a script cannot open a socket as `/dev/stdin` or `/dev/stderr`, and with one
 * socket for each channel the order of output and errors is lost. So a small shell makes the pipes, and the agent opens them
 * through /proc. Other systems have no such /proc, and scripts can open sockets by these names there.
 * Bun and Deno cannot use a descriptor that they did not open as a stream.
 */
export async function makePipes(): Promise<StandardPipes | undefined> {
  if (process.platform !== 'linux' || otherRuntime !== undefined) return undefined;
  const maker: ChildProcess = spawn(shell, ['-c', script], { stdio: ['pipe', 'pipe', 'ignore'] });
  // It may end before its input is closed.
  maker.stdin?.on('error', () => {});
  const answer = new Promise<string>((resolve) => {
    maker.on('error', () => resolve('')).on('exit', () => resolve(''));
    maker.stdout?.on('data', (line) => resolve(String(line)));
  });
  const line = await within(answerLimitMs, answer, '');
  const pipes = /^[1-9]\d*\n$/.test(line) ? openPipes(line.trim()) : undefined;
  maker.stdin?.end();
  return pipes;
}

function openPipes(holder: string): StandardPipes | undefined {
  const opened: number[] = [];
  const open = (descriptor: number, flags: number): number => {
    const end = openSync(`/proc/${holder}/fd/${descriptor}`, flags);
    opened.push(end);
    // `bigint` avoids a fault of Node.js: its module loader reuses the result buffer of the last call without it, and then
    // fails to resolve a symbolic link when the last call was about a pipe. A module could be loaded twice.
    if (!fstatSync(end, { bigint: true }).isFIFO()) throw new Error('not a pipe');
    return end;
  };
  try {
    return {
      childInput: open(4, constants.O_RDONLY),
      input: open(4, constants.O_WRONLY | constants.O_NONBLOCK),
      output: open(5, constants.O_RDONLY | constants.O_NONBLOCK),
      childOutput: open(5, constants.O_WRONLY),
    };
  } catch {
    for (const end of opened) closeSync(end);
    return undefined;
  }
}
