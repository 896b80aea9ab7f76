import { existsSync, readFileSync } from 'node:fs';
import type { Io } from '@tserf/command';
import { errorText, pause } from '@tserf/core/internal';
import { main } from './main.js';
import { joinSplitFlags } from './powershell.js';

/**
 * The exit code that a shell reports for a process killed by SIGPIPE. SIGPIPE kills Go programs,
 * but Node ignores it.
 */
const BROKEN_PIPE = 128 + 13;

/** How long a timer or connection that a plugin left open may delay exit. */
const EXIT_DELAY_MS = 1_000;

/** Runs the command line of this process and sets its exit code. */
export async function runProcess(program = main): Promise<void> {
  let mustWrite = true;
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    // Node's streams stay usable after an error, so an agent's log resumes once disk space is
    // freed.
    if (!mustWrite) return;
    // `tserf members | head -1` closes the pipe early.
    process.exit(error.code === 'EPIPE' ? BROKEN_PIPE : 1);
  });
  // Ignore errors on stderr, because an operation must finish or clean up even if nothing is
  // reading its progress anymore.
  process.stderr.on('error', () => {});
  const args = process.argv.slice(2);
  try {
    process.exitCode = await program(
      process.platform === 'win32' ? joinSplitFlags(args) : args,
      processIo(() => {
        mustWrite = false;
      }),
    );
  } catch (error) {
    process.stderr.write(`Error executing CLI: ${errorText(error)}\n`);
    process.exitCode = 1;
  }
  const exit = async () => {
    // Wait for a disk that is merely slow, because killing the process would lose the exit code.
    for (let tries = 0; tries < 20 && isUsingDisk(); tries += 1) await pause(100);
    // Don't exit while output is still buffered, which happens on some systems when a pipe's reader
    // is slow.
    if (process.stdout.writableLength === 0) exitImmediately();
  };
  setTimeout(exit, EXIT_DELAY_MS).unref();
}

const isUsingDisk = () => process.getActiveResourcesInfo().some((name) => name.startsWith('FSReq'));

/** `execve` is missing from the types of the oldest supported Node version. */
type WithExecve = typeof process & {
  readonly execve?: (file: string, args: readonly string[], env: object) => never;
};

/**
 * Exits without waiting for pending DNS lookups. `process.exit` does wait for them, which takes ten
 * seconds if no name server responds, long enough for Docker to kill the container. Since 22.15,
 * Node can instead replace the process with one that exits immediately.
 */
function exitImmediately(): never {
  const shell = '/bin/sh';
  const { execve } = process as WithExecve;
  if (execve !== undefined && process.platform !== 'win32' && existsSync(shell))
    execve(shell, ['sh', '-c', `exit ${process.exitCode ?? 0}`], {});
  // `process.exit` would also wait forever for I/O on a hung disk.
  if (isUsingDisk()) process.kill(process.pid, 'SIGKILL');
  process.exit();
}

function processIo(outliveOutput: () => void): Io {
  return {
    stdout: process.stdout,
    stderr: process.stderr,
    env: process.env,
    onSignal(signal, listener) {
      process.on(signal, listener);
      return () => process.off(signal, listener);
    },
    outliveOutput,
    // Use a getter, because accessing `process.stdin` opens it, and most commands never read it.
    get onKey() {
      return process.stdin.isTTY ? readKeys : undefined;
    },
    get input() {
      return process.stdin;
    },
    lastArgument,
  };
}

function readKeys(listener: (key: string) => void): () => void {
  const { stdin } = process;
  const onData = (chunk: string) => {
    for (const key of keysIn(chunk)) listener(key);
  };
  stdin.setRawMode(true);
  stdin.setEncoding('utf8').on('data', onData).resume();
  return () => {
    stdin.off('data', onData).pause();
    stdin.setRawMode(false);
  };
}

/** Splits terminal input into keys. An arrow key, for example, arrives as an escape sequence. */
export function keysIn(input: string): readonly string[] {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: matches escape sequences.
  return input.match(/\x1b\[[0-9;]*[A-Za-z~]|./gsu) ?? [];
}

/**
 * Returns the raw bytes of the last argument. Node decodes arguments as UTF-8, but Linux exposes
 * the NUL-terminated originals in /proc.
 */
function lastArgument(): Uint8Array | undefined {
  let line: Buffer;
  try {
    line = readFileSync('/proc/self/cmdline');
  } catch {
    return undefined;
  }
  if (line.at(-1) !== 0) return undefined;
  const body = line.subarray(0, -1);
  return body.subarray(body.lastIndexOf(0) + 1);
}
