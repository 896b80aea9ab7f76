import { existsSync, readFileSync } from 'node:fs';
import type { Io } from '@tserf/command';
import { errorText, pause } from '@tserf/core/internal';
import { main } from './main.js';
import { joinSplitFlags } from './powershell.js';

/** What a shell reports for a program that SIGPIPE has ended. SIGPIPE ends Go programs, but not Node. */
const BROKEN_PIPE = 128 + 13;

/** How long a timer or connection that a plugin left open may delay the end of the process. */
const EXIT_DELAY_MS = 1_000;

/** Runs the command line of this process and sets its exit code. */
export async function runProcess(): Promise<void> {
  let mustWrite = true;
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    // Node's streams stay usable after an error: an agent's log continues when the disk has room again.
    if (!mustWrite) return;
    // `tserf members | head -1` closes the pipe early.
    process.exit(error.code === 'EPIPE' ? BROKEN_PIPE : 1);
  });
  // An operation must finish or clean up, even if nothing reads its steps any more.
  process.stderr.on('error', () => {});
  const args = process.argv.slice(2);
  try {
    process.exitCode = await main(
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
    // A disk that is only busy must not cost the exit code.
    for (let tries = 0; tries < 20 && isUsingDisk(); tries += 1) await pause(100);
    // On some systems, a slow reader of a pipe delays the output.
    if (process.stdout.writableLength === 0) exitAtOnce();
  };
  setTimeout(exit, EXIT_DELAY_MS).unref();
}

const isUsingDisk = () => process.getActiveResourcesInfo().some((name) => name.startsWith('FSReq'));

/** Not in the types of the oldest supported Node. */
type WithExecve = typeof process & {
  readonly execve?: (file: string, args: readonly string[], env: object) => never;
};

/**
 * `process.exit` waits for lookups of host names, which take ten seconds if no name server answers. Docker kills a container after
 * that time. Since version 22.15, Node can replace the process by another program, which ends at once.
 */
function exitAtOnce(): never {
  const shell = '/bin/sh';
  const { execve } = process as WithExecve;
  if (execve !== undefined && process.platform !== 'win32' && existsSync(shell))
    execve(shell, ['sh', '-c', `exit ${process.exitCode ?? 0}`], {});
  // It would also wait for a file on a disk that hangs, for ever.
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
    // A getter, because access to `process.stdin` opens it, and most commands never read it.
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

/** A terminal sends an arrow, for example, as Escape and several characters. */
export function keysIn(input: string): readonly string[] {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: Escape begins such a key.
  return input.match(/\x1b\[[0-9;]*[A-Za-z~]|./gsu) ?? [];
}

/** Node decodes the arguments. Linux provides their bytes in a file, each with a zero at the end. */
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
