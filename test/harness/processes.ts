import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

/** Processes started by tests that are still running. */
const running = new Set<Running>();

/**
 * Starts Bash with a pipe as its output. A child's output is otherwise a socket, which rejects a few
 * hundred small writes in a row once a Node.js process in the background has made it non-blocking.
 */
export const pipedShell = ['bash', '-c', 'exec bash > >(cat)'] as const;

/** A child process and its output so far. */
export class Running {
  readonly child: ChildProcess;
  readonly command: string;
  stdout = '';
  stderr = '';
  readonly exited: Promise<number>;

  constructor(
    command: string,
    args: readonly string[],
    environment: NodeJS.ProcessEnv = {},
    stdin: 'ignore' | 'pipe' = 'ignore',
  ) {
    this.command = [command, ...args].join(' ');
    this.child = spawn(command, args, {
      stdio: [stdin, 'pipe', 'pipe'],
      env: { ...process.env, ...environment },
    });
    this.child.stdout?.setEncoding('utf8').on('data', (text: string) => {
      this.stdout += text;
    });
    this.child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.stderr += text;
    });
    running.add(this);
    this.exited = new Promise((resolve, reject) => {
      this.child.once('error', reject);
      // Unlike 'exit', 'close' fires only after all output has been read.
      this.child.once('close', (code, signal) => {
        running.delete(this);
        resolve(code ?? 128 + (signalNumbers[signal ?? ''] ?? 0));
      });
    });
    this.exited.catch(() => running.delete(this));
  }

  get pid(): number {
    if (this.child.pid === undefined) throw new Error(`${this.command} did not start`);
    return this.child.pid;
  }

  get alive(): boolean {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  signal(name: NodeJS.Signals): void {
    if (this.alive) process.kill(this.pid, name);
  }

  /** Waits until stdout or stderr matches `pattern`. */
  async printed(pattern: RegExp, withinMs = 60_000): Promise<RegExpExecArray> {
    const deadline = Date.now() + withinMs;
    for (;;) {
      const match = pattern.exec(this.stdout + this.stderr);
      if (match) return match;
      if (!this.alive || Date.now() > deadline) {
        throw new Error(
          `${this.command} ${this.alive ? 'is running but' : 'exited and'} did not print ${pattern}:\n${this.stdout}${this.stderr}${this.#threadReport()}`,
        );
      }
      await sleep(20);
    }
  }

  /** Waits until all of the process's threads are sleeping in two consecutive samples. */
  async idle(): Promise<void> {
    for (let samples = 0; samples < 2 && this.alive; await sleep(10)) {
      samples = threadsOf(this.pid).every(({ state }) => state === 'S') ? samples + 1 : 0;
    }
  }

  /**
   * Shows whether the process is starved of CPU (R), blocked on disk (D) or waiting for an event
   * (S).
   */
  #threadReport(): string {
    if (!this.alive) return '';
    const threads = threadsOf(this.pid).map(({ state, waitsIn }) => `${state} ${waitsIn}`);
    return `\nIts threads: ${threads.join(', ')}`;
  }

  async kill(): Promise<void> {
    if (!this.alive) return;
    this.child.kill('SIGKILL');
    await this.exited;
  }
}

/**
 * Returns each thread's scheduler state and the kernel function that it is waiting in. Returns
 * nothing if there is no /proc.
 */
function threadsOf(pid: number): { state: string; waitsIn: string }[] {
  try {
    return readdirSync(`/proc/${pid}/task`).map((id) => {
      const read = (file: string) => readFileSync(`/proc/${pid}/task/${id}/${file}`, 'utf8');
      return { state: /^State:\s+(\S)/m.exec(read('status'))?.[1] ?? '', waitsIn: read('wchan') };
    });
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ESRCH') return [];
    throw error;
  }
}

const signalNumbers: Readonly<Record<string, number>> = { SIGINT: 2, SIGKILL: 9, SIGTERM: 15 };

/** Lists the processes whose environment contains `text`, such as a test's directory. Linux only. */
export function processesWith(text: string): string[] {
  return (existsSync('/proc') ? readdirSync('/proc') : []).filter((pid) => {
    try {
      return /^\d+$/.test(pid) && readFileSync(`/proc/${pid}/environ`, 'utf8').includes(text);
    } catch {
      return false; // The process has exited, or is another user's.
    }
  });
}

export interface Finished {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a command until it exits. */
export async function run(
  command: string,
  args: readonly string[],
  environment: NodeJS.ProcessEnv = {},
): Promise<Finished> {
  const process = new Running(command, args, environment);
  const code = await process.exited;
  return { code, stdout: process.stdout, stderr: process.stderr };
}

/** Kills every process that tests have left running. Intended for `afterEach`. */
export async function killAll(): Promise<void> {
  await Promise.all([...running].map((process) => process.kill()));
}
