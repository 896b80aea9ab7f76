// Node.js gives child processes sockets, which Linux can't open as /dev/stdin, so a small shell
// process creates real pipes for them. That takes Linux's /proc. Elsewhere, scripts get the
// sockets.

import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, constants, fstatSync, openSync } from 'node:fs';
import { within } from '@tserf/core/internal';
import { otherRuntime } from '../runtime.js';

/** The shell on every platform except Windows. */
export const shell = '/bin/sh';

/** Descriptors of the ends of the pipes. The receiver must close them. */
export interface StandardPipes {
  /** The child's standard input. `input` is the agent's non-blocking end. */
  readonly childInput: number;
  readonly input: number;
  /** The child's standard output and error. `output` is the agent's non-blocking end. */
  readonly childOutput: number;
  readonly output: number;
  /** The same for standard error, if it is to be read apart. */
  readonly childErrors?: number;
  readonly errors?: number;
}

/**
 * Returns a script that creates two or three pipes, and prints the ID of the process that holds
 * them as descriptors from 4 on. It exits when its input is closed.
 */
function scriptFor(hasErrors: boolean): string {
  const report = 'read pid rest </proc/self/stat; echo "$pid"; read line <&3;';
  const last = hasErrors ? `: | { exec 6<&0; ${report} };` : report;
  return `exec 3<&0\n: | { exec 4<&0; : | { exec 5<&0; ${last} }; }`;
}

/**
 * The shell normally responds within milliseconds, but can be starved for seconds on a busy
 * machine.
 */
const answerLimitMs = 30_000;

/**
 * Creates pipes for a child process's standard streams. Resolves to undefined on failure, for
 * example if too many files are open, in which case the child gets sockets.
 *
 * Node.js provides only sockets for these streams. On Linux, a script cannot open a socket as
 * `/dev/stdin` or `/dev/stderr`, and separate sockets lose the ordering between output and errors.
 * So a small shell script creates the pipes, and the agent opens them through /proc.
 *
 * Other systems lack this /proc feature, but they don't need it, because scripts there can open
 * sockets by those names. Bun and Deno also get sockets, because they can use a descriptor as a
 * stream only if they opened it as a stream.
 */
export async function makePipes({ hasErrors = false } = {}): Promise<StandardPipes | undefined> {
  if (process.platform !== 'linux' || otherRuntime !== undefined) return undefined;
  const maker: ChildProcess = spawn(shell, ['-c', scriptFor(hasErrors)], {
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  // The shell may exit before its input is closed.
  maker.stdin?.on('error', () => {});
  const answer = new Promise<string>((resolve) => {
    maker.on('error', () => resolve('')).on('exit', () => resolve(''));
    maker.stdout?.on('data', (line) => resolve(String(line)));
  });
  const line = await within(answerLimitMs, answer, '');
  const pipes = /^[1-9]\d*\n$/.test(line) ? openPipes(line.trim(), hasErrors) : undefined;
  maker.stdin?.end();
  return pipes;
}

function openPipes(holder: string, hasErrors: boolean): StandardPipes | undefined {
  const opened: number[] = [];
  const open = (descriptor: number, flags: number): number => {
    const end = openSync(`/proc/${holder}/fd/${descriptor}`, flags);
    opened.push(end);
    // `bigint` works around a Node.js bug. Without it, the module loader reuses this call's result
    // buffer, and then fails to resolve symlinks because the result describes a pipe. A module
    // could then be loaded twice.
    if (!fstatSync(end, { bigint: true }).isFIFO()) throw new Error('not a pipe');
    return end;
  };
  try {
    return {
      childInput: open(4, constants.O_RDONLY),
      input: open(4, constants.O_WRONLY | constants.O_NONBLOCK),
      output: open(5, constants.O_RDONLY | constants.O_NONBLOCK),
      childOutput: open(5, constants.O_WRONLY),
      ...(hasErrors && {
        errors: open(6, constants.O_RDONLY | constants.O_NONBLOCK),
        childErrors: open(6, constants.O_WRONLY),
      }),
    };
  } catch {
    for (const end of opened) closeSync(end);
    return undefined;
  }
}
