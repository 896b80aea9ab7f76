import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { closeSync, existsSync } from 'node:fs';
import { Socket } from 'node:net';
import type { Readable, Writable } from 'node:stream';
import { after, systemErrorText, type Timer } from '@tserf/core/internal';
import { withDiskTimeout } from '../disk.js';
import { isRoot, rootRefusal } from '../root-trust.js';
import { isExecutable } from './is-executable.js';
import { OutputTail } from './output-tail.js';
import { makePipes, type StandardPipes, shell } from './pipes.js';
import { terminateGroup } from './process-group.js';
import { leadingPathOf, type Program } from './program.js';
import { cmdProgram, killTree } from './windows.js';

export interface ProcessOptions {
  readonly program: Program;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The process's entire standard input. */
  readonly input: Uint8Array;
  /** Number of trailing bytes to keep from the combined standard output and error. */
  readonly outputLimitBytes: number;
  /**
   * If true, the process gets its own process group, and an abort kills the whole group. Otherwise
   * it shares the agent's group, so it receives a terminal's Ctrl-C and keeps running after an
   * abort.
   */
  readonly hasOwnGroup: boolean;
  /**
   * If true, the run is complete only once every process that holds its output has closed it.
   * Otherwise it is complete when the process exits, and the rest of its group is killed.
   */
  readonly waitsForOutput: boolean;
  /**
   * Whether to leave the rest of the group running after a success, such as a server that the
   * process started.
   */
  readonly keepBackground?: boolean | undefined;
  /**
   * Receives output as it arrives. Returning a promise pauses reading until it resolves, unless the
   * process has exited.
   */
  readonly onOutput?: OutputListener | undefined;
  /**
   * Receives standard error instead of `onOutput`. The order between the two is then not preserved.
   */
  readonly onErrorOutput?: OutputListener | undefined;
}

type OutputListener = (chunk: Uint8Array) => Promise<void> | undefined;

/** How a process terminated. */
export type ProcessEnd =
  | { readonly type: 'exited'; readonly code: number }
  | { readonly type: 'signalled'; readonly signal: NodeJS.Signals }
  | { readonly type: 'not started'; readonly reason: string }
  | { readonly type: 'aborted' };

export interface ProcessResult {
  readonly end: ProcessEnd;
  /**
   * The last bytes of standard output and standard error, in the order in which they were written.
   */
  readonly output: Uint8Array;
  /** The size of the whole output. */
  readonly writtenBytes: number;
  /**
   * Why the input could not be written, such as `broken pipe` if the process exited or closed it
   * without reading.
   */
  readonly inputError: string | undefined;
}

/** How long to keep reading after the exit if another process holds the output open. */
const drainMs = 250;

/** The capacity of a pipe on Linux. */
const pipeBufferBytes = 65_536;

/** Grace period between SIGTERM and SIGKILL. */
const graceMs = 2_000;

/**
 * Runs a child process until it completes or `signal` is aborted. Never rejects. Handler scripts
 * and plugin commands all run through this function.
 */
export function runProcess(options: ProcessOptions, signal: AbortSignal): Promise<ProcessResult> {
  return new Promise((resolve) => {
    const run = new ProcessRun(options, resolve);
    if (signal.aborted) run.abort();
    signal.addEventListener('abort', () => run.abort());
    checkFile(options.program)
      .then(() => makePipes({ hasErrors: options.onErrorOutput !== undefined }))
      .then(
        (pipes) => run.start(pipes),
        (error) => run.failed(error),
      );
  });
}

/** @throws {Error} If the file that the program names by its path must not be started now. */
async function checkFile({ file, script }: Program): Promise<void> {
  const executable = file !== shell && file.includes('/') ? file : undefined;
  const path = executable ?? (isRoot() ? script : undefined);
  if (path === undefined) return;
  // Check the disk first, because `spawn` and `rootRefusal` block the agent until it responds.
  await withDiskTimeout(path);
  const refusal = rootRefusal(path);
  if (refusal !== undefined) throw new Error(refusal);
}

class ProcessRun {
  readonly #options: ProcessOptions;
  readonly #resolve: (result: ProcessResult) => void;
  readonly #tail: OutputTail;
  readonly #streams: (Readable | Writable)[] = [];
  readonly #paused = new Set<Readable>();
  #child: ChildProcess | undefined;
  #exit: ProcessEnd | undefined;
  #drain: Timer | undefined;
  #openOutputs = 0;
  #inputError: string | undefined;
  #isFinished = false;

  constructor(options: ProcessOptions, resolve: (result: ProcessResult) => void) {
    this.#options = options;
    this.#resolve = resolve;
    this.#tail = new OutputTail(options.outputLimitBytes);
  }

  start(pipes: StandardPipes | undefined): void {
    if (this.#isFinished) {
      for (const descriptor of Object.values(pipes ?? {})) closeSync(descriptor);
      return;
    }
    try {
      this.#child = pipes === undefined ? this.#spawnWithSockets() : this.#spawnWithPipes(pipes);
    } catch (error) {
      this.failed(error);
      return;
    }
    this.#child.on('error', (error) => this.failed(error));
    this.#child.on('exit', (code, signal) => {
      this.#exit =
        signal === null ? { type: 'exited', code: code ?? 0 } : { type: 'signalled', signal };
      for (const stream of this.#paused) stream.resume();
      this.#finishIfDone();
      if (!this.#options.waitsForOutput) this.#finishSoon(this.#exit);
    });
  }

  abort(): void {
    if (this.#child?.pid !== undefined && this.#options.hasOwnGroup) {
      void this.#stopGroup().then(() => this.#finishSoon({ type: 'aborted' }));
      return;
    }
    // The child must not keep the agent from exiting.
    this.#child?.unref();
    this.#finish({ type: 'aborted' });
  }

  async #stopGroup(): Promise<void> {
    const child = this.#child;
    if (child?.pid === undefined) return;
    await (process.platform === 'win32' ? killTree(child) : terminateGroup(child.pid, graceMs));
  }

  #spawnWithPipes(pipes: StandardPipes): ChildProcess {
    const { childInput, input, childOutput, output, childErrors, errors } = pipes;
    try {
      const stdio = [childInput, childOutput, childErrors ?? childOutput];
      const child = this.#spawn(this.#options.program, stdio);
      this.#write(new Socket({ fd: input, readable: false, writable: true }));
      this.#read(new Socket({ fd: output, readable: true, writable: false }));
      if (errors !== undefined)
        this.#read(
          new Socket({ fd: errors, readable: true, writable: false }),
          this.#options.onErrorOutput,
        );
      return child;
    } catch (error) {
      closeSync(input);
      closeSync(output);
      if (errors !== undefined) closeSync(errors);
      throw error;
    } finally {
      closeSync(childInput);
      closeSync(childOutput);
      if (childErrors !== undefined) closeSync(childErrors);
    }
  }

  #spawnWithSockets(): ChildProcess {
    const { program, environment, onErrorOutput } = this.#options;
    // Use a shell to merge the two output streams, which preserves their order. This is not
    // possible on Windows or in images without a shell. Also skip the shell if the executable
    // cannot start, because the shell would turn the system error into an exit code.
    const child =
      onErrorOutput === undefined &&
      process.platform !== 'win32' &&
      existsSync(shell) &&
      isExecutable(program.file, environment['PATH'])
        ? this.#spawn(withOneOutput(program), ['pipe', 'pipe', 'ignore'])
        : this.#spawn(program, ['pipe', 'pipe', 'pipe']);
    if (child.stdin !== null) this.#write(child.stdin);
    if (child.stdout !== null) this.#read(child.stdout);
    if (child.stderr !== null) this.#read(child.stderr, onErrorOutput);
    return child;
  }

  #spawn(
    { file, args, isVerbatim = false, dir }: Program,
    stdio: SpawnOptions['stdio'],
  ): ChildProcess {
    const { environment: env, hasOwnGroup } = this.#options;
    const detached = hasOwnGroup && process.platform !== 'win32';
    return spawn(file, args, {
      stdio,
      env,
      cwd: dir,
      detached,
      windowsHide: true,
      windowsVerbatimArguments: isVerbatim,
    });
  }

  #write(stream: Writable): void {
    this.#streams.push(stream);
    stream.on('error', (error) => {
      // Ignore errors for short inputs, which a pipe would have buffered. On a socket, even a short
      // write fails if the process exits first.
      if (this.#options.input.length > pipeBufferBytes) this.#inputError = systemErrorText(error);
    });
    stream.end(this.#options.input);
  }

  #read(stream: Readable, listener = this.#options.onOutput): void {
    this.#streams.push(stream);
    this.#openOutputs += 1;
    stream.on('error', () => {});
    stream.on('data', (chunk: Uint8Array) => {
      this.#tail.add(chunk);
      const taken = listener?.(chunk);
      if (taken === undefined || this.#exit !== undefined) return;
      this.#paused.add(stream.pause());
      void taken.then(() => stream.resume());
    });
    stream.on('close', () => {
      this.#openOutputs -= 1;
      this.#finishIfDone();
    });
  }

  failed(error: unknown): void {
    // The `error` event also fires if a signal cannot be sent. The process is then still running,
    // and its exit will be reported.
    if (this.#child?.pid !== undefined) return;
    const reason = hasZeroByte(this.#options.environment)
      ? 'environment variable contains NUL'
      : systemErrorText(error);
    this.#finish({ type: 'not started', reason });
  }

  #finishIfDone(): void {
    if (this.#exit !== undefined && this.#openOutputs === 0) this.#finish(this.#exit);
  }

  #finishSoon(end: ProcessEnd): void {
    // `setImmediate` allows one more read, because the timer may fire first if the event loop was
    // busy.
    this.#drain ??= after(drainMs, () => setImmediate(() => this.#finish(end)));
  }

  #finish(end: ProcessEnd): void {
    if (this.#isFinished) return;
    this.#isFinished = true;
    this.#drain?.cancel();
    for (const stream of this.#streams) stream.destroy();
    const result: ProcessResult = {
      end,
      output: this.#tail.bytes(),
      writtenBytes: this.#tail.writtenBytes,
      inputError: this.#inputError,
    };
    const pid = this.#child?.pid;
    const { waitsForOutput, keepBackground } = this.#options;
    const hasSucceeded = end.type === 'exited' && end.code === 0;
    if (pid === undefined || waitsForOutput || (keepBackground && hasSucceeded))
      this.#resolve(result);
    else void this.#stopGroup().then(() => this.#resolve(result));
  }
}

/**
 * Whether a variable contains a NUL byte, which no system accepts. This is checked separately
 * because Node.js's own error message would reveal the value.
 */
function hasZeroByte(environment: ProcessOptions['environment']): boolean {
  return Object.values(environment).some((value) => value?.includes('\0') === true);
}

/**
 * Builds a program that runs a command in the system shell, without positional arguments.
 *
 * @param dir The working directory, by default the agent's. The shell changes into it, because
 *   Node.js would block forever if the directory were on a hung disk.
 * @throws {CmdSyntaxError} On Windows, for a multi-line command.
 */
export function shellProgram(script: string, dir?: string): Program {
  if (process.platform === 'win32') return cmdProgram(script, dir);
  const path = leadingPathOf(script);
  if (dir === undefined) return { file: shell, args: ['-c', script], script: path };
  return {
    file: shell,
    args: ['-c', `cd -- "$0" && exec ${shell} -c "$1"`, dir, script],
    script: path === undefined || path.startsWith('/') ? path : `${dir}/${path}`,
  };
}

/**
 * Wraps a program to redirect its standard error to its standard output, which keeps both in order.
 * `exec` preserves the process ID and exit status.
 */
function withOneOutput({ file, args }: Program): Program {
  return { file: shell, args: ['-c', 'exec "$0" "$@" 2>&1', file, ...args] };
}

/** Go's names for signals, which Serf operators search for in their logs. */
const signalWords: Partial<Record<NodeJS.Signals, string>> = {
  SIGHUP: 'hangup',
  SIGINT: 'interrupt',
  SIGQUIT: 'quit',
  SIGILL: 'illegal instruction',
  SIGTRAP: 'trace/breakpoint trap',
  SIGABRT: 'aborted',
  SIGBUS: 'bus error',
  SIGFPE: 'floating point exception',
  SIGKILL: 'killed',
  SIGUSR1: 'user defined signal 1',
  SIGSEGV: 'segmentation fault',
  SIGUSR2: 'user defined signal 2',
  SIGPIPE: 'broken pipe',
  SIGALRM: 'alarm clock',
  SIGTERM: 'terminated',
};

/**
 * Describes a process failure in Serf's wording (protocol/agent §15.7). Returns undefined on
 * success.
 */
export function failureText(end: ProcessEnd, program: string): string | undefined {
  switch (end.type) {
    case 'exited':
      return end.code === 0 ? undefined : `exit status ${end.code}`;
    case 'signalled':
      return `signal: ${signalWords[end.signal] ?? end.signal}`;
    case 'not started':
      return `fork/exec ${program}: ${end.reason}`;
    case 'aborted':
      return 'aborted';
    default:
      return end satisfies never;
  }
}
