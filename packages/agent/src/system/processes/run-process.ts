import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { closeSync, existsSync } from 'node:fs';
import { Socket } from 'node:net';
import type { Readable, Writable } from 'node:stream';
import { after, systemErrorText, type Timer } from '@tserf/core/internal';
import { fromDisk } from '../disk.js';
import { isExecutable } from './is-executable.js';
import { OutputTail } from './output-tail.js';
import { makePipes, type StandardPipes, shell } from './pipes.js';
import { endGroup } from './process-group.js';
import type { Program } from './program.js';
import { cmdProgram, killTree } from './windows.js';

export interface ProcessOptions {
  readonly program: Program;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Everything that the process can read. */
  readonly input: Uint8Array;
  /** How many of the last bytes of standard output and standard error, taken together, are kept. */
  readonly outputLimitBytes: number;
  /**
   * With a process group of its own, an abort ends the whole group. Without, the process belongs to the agent's group: a
   * terminal's Ctrl-C reaches it, and after an abort it goes on by itself.
   */
  readonly hasOwnGroup: boolean;
  /**
   * Whether the process is done only when all processes that hold its output have closed it. Otherwise it is done when it
   * exits, and the rest of its group is ended.
   */
  readonly waitsForOutput: boolean;
  /** Whether the rest of its group goes on after a success, such as a server that it started. */
  readonly leavesGroup?: boolean | undefined;
  /** Gets the output as it arrives. While a promise that it returns is pending, no more is read, unless the process has exited. */
  readonly onOutput?: ((chunk: Uint8Array) => Promise<void> | undefined) | undefined;
}

/** How a process ended. */
export type ProcessEnd =
  | { readonly type: 'exited'; readonly code: number }
  | { readonly type: 'signalled'; readonly signal: NodeJS.Signals }
  | { readonly type: 'not started'; readonly reason: string }
  | { readonly type: 'aborted' };

export interface ProcessResult {
  readonly end: ProcessEnd;
  /** The last bytes of standard output and standard error, in the order in which they were written. */
  readonly output: Uint8Array;
  /** The size of the whole output. */
  readonly writtenBytes: number;
  /** Why the input could not be written, such as `broken pipe`: the process ended, or closed it, without reading. */
  readonly inputError: string | undefined;
}

/** How long output is still read after the exit while another process keeps it open. */
const drainMs = 250;

/** The capacity of a pipe on Linux. */
const pipeBufferBytes = 65_536;

/** Between SIGTERM and SIGKILL. */
const graceMs = 2_000;

/**
 * Runs a child process until it is done or `signal` is aborted. Never rejects. The agent starts all its child processes
 * here, except those that it writes to for as long as it runs (`FedProcess`).
 */
export function runProcess(options: ProcessOptions, signal: AbortSignal): Promise<ProcessResult> {
  return new Promise((resolve) => {
    const run = new ProcessRun(options, resolve);
    if (signal.aborted) run.abort();
    signal.addEventListener('abort', () => run.abort());
    const { file } = options.program;
    // `spawn` blocks the agent until the system has read the program.
    const found = file !== shell && file.includes('/') ? fromDisk(file) : Promise.resolve();
    found.then(makePipes).then(
      (made) => run.start(made),
      (error) => run.failed(error),
    );
  });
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
    // The child must not keep the agent's process from ending.
    this.#child?.unref();
    this.#finish({ type: 'aborted' });
  }

  async #stopGroup(): Promise<void> {
    const child = this.#child;
    if (child?.pid === undefined) return;
    await (process.platform === 'win32' ? killTree(child) : endGroup(child.pid, graceMs));
  }

  #spawnWithPipes(pipes: StandardPipes): ChildProcess {
    const { childInput, input, childOutput, output } = pipes;
    try {
      const child = this.#spawn(this.#options.program, [childInput, childOutput, childOutput]);
      this.#write(new Socket({ fd: input, readable: false, writable: true }));
      this.#read(new Socket({ fd: output, readable: true, writable: false }));
      return child;
    } catch (error) {
      closeSync(input);
      closeSync(output);
      throw error;
    } finally {
      closeSync(childInput);
      closeSync(childOutput);
    }
  }

  #spawnWithSockets(): ChildProcess {
    const { program, environment } = this.#options;
    // Windows, and images without a shell, have no way to join the two outputs: there they lose their order.
    // A program that cannot start gets no shell either, which would turn the system's reason into an exit code.
    const child =
      process.platform !== 'win32' &&
      existsSync(shell) &&
      isExecutable(program.file, environment['PATH'])
        ? this.#spawn(withOneOutput(program), ['pipe', 'pipe', 'ignore'])
        : this.#spawn(program, ['pipe', 'pipe', 'pipe']);
    if (child.stdin !== null) this.#write(child.stdin);
    if (child.stdout !== null) this.#read(child.stdout);
    if (child.stderr !== null) this.#read(child.stderr);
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
      // Over a socket, even a short input fails if the process exits first. A pipe would have buffered it.
      if (this.#options.input.length > pipeBufferBytes) this.#inputError = systemErrorText(error);
    });
    stream.end(this.#options.input);
  }

  #read(stream: Readable): void {
    this.#streams.push(stream);
    this.#openOutputs += 1;
    stream.on('error', () => {});
    stream.on('data', (chunk: Uint8Array) => {
      this.#tail.add(chunk);
      const taken = this.#options.onOutput?.(chunk);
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
    // The event also reports a signal that could not be sent; then the process runs, and its exit will be reported.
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
    // `setImmediate` allows a read after the delay: when the event loop was busy, the timer may fire first.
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
    const { waitsForOutput, leavesGroup } = this.#options;
    const hasSucceeded = end.type === 'exited' && end.code === 0;
    if (pid === undefined || waitsForOutput || (leavesGroup && hasSucceeded)) this.#resolve(result);
    else void this.#stopGroup().then(() => this.#resolve(result));
  }
}

/** No system accepts such a text. Node's own message would show the value. */
function hasZeroByte(environment: ProcessOptions['environment']): boolean {
  return Object.values(environment).some((value) => value?.includes('\0') === true);
}

/**
 * Runs a command in the system's shell, without positional arguments.
 *
 * @param directory where it runs; by default in that of the agent. The shell goes there, because Node.js would wait for ever for a directory on a
 *   disk that hangs
 * @throws {CmdSyntaxError} On Windows, for a command of several lines.
 */
export function shellProgram(script: string, dir?: string): Program {
  if (process.platform === 'win32') return cmdProgram(script, dir);
  if (dir === undefined) return { file: shell, args: ['-c', script] };
  return { file: shell, args: ['-c', `cd -- "$0" && exec ${shell} -c "$1"`, dir, script] };
}

/**
 * The same program with its standard error sent to its standard output, which keeps both in order. `exec` keeps process id
 * and exit status.
 */
function withOneOutput({ file, args }: Program): Program {
  return { file: shell, args: ['-c', 'exec "$0" "$@" 2>&1', file, ...args] };
}

/** Go's words for signals, which operators of Serf search their logs for. */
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

/** Why a process failed, as Serf writes it (protocol/agent §15.7); undefined when it succeeded. */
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
