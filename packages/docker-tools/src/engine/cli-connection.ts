import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { type Endpoint, withoutPasswords } from './endpoint.js';

/** How long to keep an unused connection. A new one costs a process, and maybe an SSH login. */
const idleMs = 5_000;

/** How much of the CLI's error output is kept. */
const keptCharacters = 4_096;

/**
 * A connection to an engine through `docker system dial-stdio`, which applies the CLI's own settings
 * for TLS and SSH. It has the methods of a socket that an HTTP agent calls.
 */
export class CliConnection extends Duplex {
  readonly #child: ChildProcessWithoutNullStreams;
  #idleTimer: NodeJS.Timeout | undefined;

  constructor({ env, signal }: Pick<Endpoint, 'env' | 'signal'>) {
    // Otherwise, an idle connection that the engine has closed would be used again.
    super({ allowHalfOpen: false });
    // In a process group of its own, it survives Ctrl-C, so that an interrupted command still learns
    // what its last requests have created, and can roll that back.
    const detached = process.platform !== 'win32';
    const options = { env, detached, signal, killSignal: 'SIGKILL' } as const;
    const child = spawn('docker', ['system', 'dial-stdio'], options);
    this.#child = child;
    let hasResponded = false;
    let printed = '';
    child.stdout.on('data', (bytes: Buffer) => {
      hasResponded = true;
      if (!this.push(bytes)) child.stdout.pause();
    });
    child.stderr.on('data', (bytes: Buffer) => {
      printed = (printed + bytes).slice(-keptCharacters);
    });
    // A write only fails if the process has ended, which is reported with its reason.
    child.stdin.on('error', () => {});
    child.on('error', (error) => this.destroy(error));
    child.on('close', (code) => {
      if (hasResponded || code === 0) this.push(null);
      else this.destroy(new Error(withoutPasswords(printed.trim()) || 'docker has exited'));
    });
  }

  override _read(): void {
    this.#child.stdout.resume();
  }

  override _write(bytes: Buffer, _encoding: string, done: () => void): void {
    this.#child.stdin.write(bytes, () => done());
  }

  override _final(done: () => void): void {
    this.#child.stdin.end();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    clearTimeout(this.#idleTimer);
    // Recent versions of the CLI catch SIGTERM, and keep the connection open.
    this.#child.kill('SIGKILL');
    for (const pipe of this.#pipes) pipe.destroy();
    done(error);
  }

  /** Called when the connection is used again. */
  ref(): void {
    clearTimeout(this.#idleTimer);
    for (const handle of [this.#child, ...this.#pipes]) handle.ref();
  }

  /** Called when the connection becomes idle. It then doesn't keep this process running. */
  unref(): void {
    this.#idleTimer = setTimeout(() => this.destroy(), idleMs).unref();
    for (const handle of [this.#child, ...this.#pipes]) handle.unref();
  }

  setKeepAlive(): void {}

  setTimeout(): void {}

  get #pipes(): readonly Socket[] {
    const { stdin, stdout, stderr } = this.#child;
    return [stdin, stdout, stderr] as Socket[];
  }
}
