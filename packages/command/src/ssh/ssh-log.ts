import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** What ssh says if it has got neither to the host key nor to the login. */
const unreachable =
  /^(ssh: connect to host |ssh: Could not resolve hostname |Connection timed out during banner exchange)/m;

const copyEveryMs = 200;

/**
 * Reads the messages of one ssh, whose exit status is the same for all failures, and copies them to
 * standard error. They go through a file, because ssh asks for the touch of a security key only if
 * its own standard error is a terminal.
 */
export class SshLog {
  readonly #dir = mkdtempSync(join(tmpdir(), 'tserf-ssh-'));
  /** For `ssh -E`. */
  readonly path = join(this.#dir, 'log');
  readonly #file = openSync(this.path, 'a+');
  readonly #timer = setInterval(() => this.#copy(), copyEveryMs).unref();
  #saysUnreachable = false;
  #isClosed = false;

  /** Final once the log is closed. */
  get saysUnreachable(): boolean {
    return this.#saysUnreachable;
  }

  /** Call it once ssh has opened the file, so that nothing remains if this process is killed. */
  unlink(): void {
    try {
      rmSync(this.#dir, { recursive: true, force: true });
    } catch (error) {
      // Windows cannot delete a file that is in use, so `close` tries again.
      if (process.platform !== 'win32') throw error;
    }
  }

  /** Idempotent. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    clearInterval(this.#timer);
    this.#copy();
    closeSync(this.#file);
    this.unlink();
  }

  #copy(): void {
    const text = readFileSync(this.#file, 'utf8');
    if (text === '') return;
    this.#saysUnreachable ||= unreachable.test(text);
    process.stderr.write(text);
  }
}
