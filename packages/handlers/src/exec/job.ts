import { type CommandOptions, reasonOf, runCommand, ShellCommandError } from '@tserf/agent/plugin';
import type { ExecEnd, ExecTerms, Poll } from './protocol.js';

/** The next part of a command's output. `end` comes with the last one. */
export interface Page {
  readonly output?: Uint8Array;
  readonly end?: ExecEnd | undefined;
}

/** The most output in one answer. With more unread output, the command waits. */
const pageBytes = 128 * 1_024;

/** What background processes write after the exit cannot be slowed down. It is dropped beyond this size. */
const unreadLimitBytes = 16 * pageBytes;

/** One command on this node, with the output that has not reached the command line. */
export class Job {
  /** Resolves when the command has ended and `onEnd` is done. */
  readonly done: Promise<void>;
  readonly #stopping = new AbortController();
  #unread = Buffer.alloc(0);
  /** Where `#unread` begins in the whole output. */
  #offset = 0;
  #resume: (() => void)[] = [];
  #end: ExecEnd | undefined;

  constructor(
    command: ExecTerms['commandLine'],
    options: Omit<CommandOptions, 'signal'>,
    onEnd: (end: ExecEnd) => Promise<void>,
  ) {
    this.done = this.#run(command, options).then(async (end) => {
      await onEnd(end);
      this.#end = end;
    });
  }

  get isRunning(): boolean {
    return this.#end === undefined;
  }

  /** Ends the command and all that it has started. */
  stop(reason: string): void {
    this.#stopping.abort(reason);
  }

  answer({ offset, action }: Poll): Page {
    if (action === 'stop') this.stop('interrupted');
    const arrivedBytes = offset - this.#offset;
    if (action === 'wait' || arrivedBytes < 0 || arrivedBytes > this.#unread.length) return {};
    this.#unread = this.#unread.subarray(arrivedBytes);
    this.#offset = offset;
    const isAll = this.#unread.length <= pageBytes;
    if (isAll) for (const resume of this.#resume.splice(0)) resume();
    const output = this.#unread.subarray(0, pageBytes);
    return { output, end: isAll ? this.#end : undefined };
  }

  async #run(
    command: ExecTerms['commandLine'],
    options: Omit<CommandOptions, 'signal'>,
  ): Promise<ExecEnd> {
    const { signal } = this.#stopping;
    const failure = await runCommand(command, {
      ...options,
      signal,
      onOutput: (chunk) => this.#add(chunk),
    }).then(
      () => undefined,
      (error) => (error instanceof ShellCommandError ? error.failure : reasonOf(error)),
    );
    const reason: string | undefined = signal.reason ?? failure;
    return { result: reason === undefined ? 'succeeded' : 'failed', reason };
  }

  #add(chunk: Uint8Array): Promise<void> | undefined {
    if (this.#unread.length > unreadLimitBytes) return undefined;
    this.#unread = Buffer.concat([this.#unread, chunk]);
    if (this.#unread.length <= 2 * pageBytes) return undefined;
    return new Promise((resolve) => this.#resume.push(resolve));
  }
}
