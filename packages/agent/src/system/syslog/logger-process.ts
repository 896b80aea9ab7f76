import { type ChildProcess, spawn } from 'node:child_process';
import { Socket } from 'node:net';
import { after } from '@tserf/core/internal';

/** How long the process may take to exit after its input was closed. */
const exitLimitMs = 1_000;

/** Number of trailing output characters to keep. */
const outputLimit = 200;

/**
 * A running `logger` process that forwards lines to the syslog daemon. It is needed because most
 * daemons expect datagrams, which Node.js cannot send to a Unix socket. It has its own process
 * group so that Ctrl-C does not stop it before it has read everything, and it does not keep the
 * agent alive.
 */
export class LoggerProcess {
  /** Resolves to the reason when the process has exited. */
  readonly closed: Promise<string>;
  readonly #child: ChildProcess;

  constructor(args: readonly string[]) {
    const child: ChildProcess = spawn('logger', args, { detached: true });
    this.#child = child;
    child.unref();
    for (const stream of child.stdio ?? []) if (stream instanceof Socket) stream.unref();
    // A process that exits early closes the pipe. `closed` reports that.
    child.stdin?.on('error', () => {});
    let output = '';
    child.stdout?.resume();
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      output = `${output}${text}`.slice(-outputLimit);
    });
    this.closed = new Promise((resolve) => {
      child.once('error', (error) => resolve(error.message));
      child.once('close', () => resolve(output.trim() || 'logger exited'));
    });
  }

  /** Bytes that the process has not read yet. */
  get waitingBytes(): number {
    return this.#child.stdin?.writableLength ?? 0;
  }

  writeLine(line: string): void {
    if (this.#child.stdin?.writable) this.#child.stdin.write(`${line}\n`);
  }

  /** Flushes for up to a second, then kills the process. */
  async close(): Promise<void> {
    this.#child.stdin?.end();
    const limit = after(exitLimitMs, () => this.#child.kill('SIGKILL'));
    await this.closed;
    limit.cancel();
  }
}
