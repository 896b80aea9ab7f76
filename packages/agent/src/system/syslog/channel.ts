import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { createConnection, Socket } from 'node:net';
import { promisify } from 'node:util';
import { after, errorCode } from '@tserf/core/internal';

/**
 * The program of util-linux that passes the lines on to the daemon. It is part of every Linux distribution. Most daemons expect
 * datagrams, which Node.js cannot send to a Unix socket.
 */
const logger = 'logger';

/** How long the program may take to end after its input was closed. */
const endLimitMs = 1_000;

/** How many of the last characters of its output are kept. */
const outputLimit = 200;

/** Daemons cut or drop longer records. */
const maxTextBytes = 8_000;

/**
 * A connection to the syslog daemon that listens at `path`. The program has a process group of its own, so a terminal's Ctrl-C does
 * not end it before it has read everything. It does not keep the agent's process running.
 */
export class Channel {
  /** Resolves to the reason when the connection ends. */
  readonly closed: Promise<string>;
  readonly #child: ChildProcess;

  /** Rejects when no daemon listens. */
  static async open(path: string): Promise<Channel> {
    await checkDaemon(path);
    await checkLogger();
    return new Channel(path);
  }

  private constructor(path: string) {
    const options = ['--prio-prefix', '--socket-errors=on', '--size=16384'];
    // The tag is Serf's, so that existing rules of log servers apply.
    const args = [...options, `--socket=${path}`, '--tag=serf', `--id=${process.pid}`];
    const child: ChildProcess = spawn(logger, args, { detached: true });
    this.#child = child;
    child.unref();
    for (const stream of child.stdio) if (stream instanceof Socket) stream.unref();
    // A program that ends early closes the pipe. `closed` reports that.
    child.stdin?.on('error', () => {});
    let output = '';
    child.stdout?.resume();
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      output = `${output}${text}`.slice(-outputLimit);
    });
    this.closed = new Promise((resolve) => {
      child.once('error', (error) => resolve(error.message));
      child.once('close', () => resolve(output.trim() || `${logger} exited`));
    });
  }

  /** Bytes that wait in this process for the daemon. */
  get waitingBytes(): number {
    return this.#child.stdin?.writableLength ?? 0;
  }

  write(priority: number, text: string): void {
    if (this.#child.stdin?.writable) this.#child.stdin.write(`<${priority}>${oneLine(text)}\n`);
  }

  /** Writes the rest, for up to a second. */
  async close(): Promise<void> {
    this.#child.stdin?.end();
    const limit = after(endLimitMs, () => this.#child.kill('SIGKILL'));
    await this.closed;
    limit.cancel();
  }
}

/**
 * Puts a record on one line, because a line break ends a syslog record. Control characters are written as in rsyslog, for
 * example `#012` for a line break. A text that is too long is cut.
 */
export function oneLine(text: string): string {
  const escaped = text.replace(
    // biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are replaced here
    /[\u0000-\u001f\u007f]/g,
    (character) => `#${character.charCodeAt(0).toString(8).padStart(3, '0')}`,
  );
  const bytes = Buffer.from(escaped);
  if (bytes.length <= maxTextBytes) return escaped;
  // A character that was cut in two decodes to the replacement character, which is removed.
  const start = bytes.subarray(0, maxTextBytes).toString();
  return `${start.replace(/\ufffd+$/, '')}…`;
}

function checkDaemon(path: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = createConnection(path, () => {
      socket.destroy();
      resolve();
    });
    // This error means that the daemon expects datagrams.
    socket.once('error', (error) =>
      errorCode(error) === 'EPROTOTYPE' ? resolve() : reject(error),
    );
  });
}

/** Other versions of `logger` cannot read a priority from each line. */
async function checkLogger(): Promise<void> {
  const version = await promisify(execFile)(logger, ['--version']).catch(() => undefined);
  if (!version?.stdout.includes('util-linux')) {
    throw new Error(`${logger} from util-linux is needed to reach the daemon`);
  }
}
