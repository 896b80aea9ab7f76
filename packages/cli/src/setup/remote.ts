import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { CommandError, type Io } from '@tserf/command';
import { askHidden } from '@tserf/command/experimental';
import { type SshAddress, sshArguments } from '@tserf/command/ssh';
import { errorText, shellWord } from '@tserf/core/internal';
import { messagePrefix } from '../setup-server/protocol.js';
import { readScript } from './scripts.js';

/** The values of a script's messages, by key. */
export type Messages = ReadonlyMap<string, readonly string[]>;

interface RunOptions {
  /** Other users can see these, so secrets belong in `input`. */
  readonly args?: readonly string[];
  readonly input?: string | Uint8Array;
  /** Gets each message as it arrives, so also those of a script that fails. */
  readonly onMessage?: (key: string, value: string) => void;
}

/** The exit statuses of `as-root.sh` and ssh. */
const statuses = { needsPassword: 77, sshFailed: 255 } as const;

const outputLimitBytes = 16 * 1024 * 1024;
const shownLines = 15;

/** Without these, a server that drops packets would hold up the command for minutes, or forever. */
const timeouts = ['-oConnectTimeout=30', '-oServerAliveInterval=15'];

/** Runs shell scripts as root on a server, through the user's ssh. */
export class Remote {
  readonly address: SshAddress;
  readonly #io: Io;
  #password: string | undefined;

  constructor(address: SshAddress, io: Io) {
    this.address = address;
    this.#io = io;
  }

  /**
   * Runs a script, which sends messages with `say KEY VALUE`.
   *
   * @throws {CommandError} If the login, sudo or the script fails.
   */
  async run(script: string, options: RunOptions = {}): Promise<Messages> {
    const { status, messages, others } = await this.#ssh(script, options);
    const hasStarted = messages.has('root');
    if (status === 0 && hasStarted) return messages;
    if (status === statuses.needsPassword && !hasStarted && this.#password === undefined) {
      this.#password = await askPassword(this.#io, this.address);
      return this.run(script, options);
    }
    if (status === statuses.sshFailed)
      throw new CommandError(
        hasStarted
          ? 'the connection was lost'
          : 'ssh could not connect or log in (see its message above)',
      );
    const summary = hasStarted ? `a command failed with ${status}` : 'cannot run commands as root';
    throw new CommandError(
      (messages.get('error') ?? [summary, ...others.slice(-shownLines)]).join('\n'),
    );
  }

  async #ssh(script: string, { args = [], input = '', onMessage }: RunOptions) {
    const mode = this.#password === undefined ? 'without-password' : 'with-password';
    const asRoot = ['sh', '-c', readScript('as-root'), 'sh', mode];
    const words = [...asRoot, 'sh', '-c', readScript('prelude') + script, 'sh', ...args];
    const command = forAnyShell(words.map(shellWord).join(' '));
    const ssh = spawn('ssh', [...timeouts, ...sshArguments(this.address, command)], {
      stdio: ['pipe', 'pipe', 'inherit'],
      env: this.#io.env,
    });
    // Ignore write errors. The exit status explains why ssh stopped reading.
    ssh.stdin.on('error', () => {});
    if (this.#password !== undefined) ssh.stdin.write(`${this.#password}\n`);
    ssh.stdin.end(input);

    const messages = new Map<string, string[]>();
    const others: string[] = [];
    const readLine = (line: string) => {
      if (line.startsWith(messagePrefix)) {
        const [key = '', ...rest] = line.slice(messagePrefix.length).split(' ');
        const values = messages.get(key) ?? [];
        values.push(rest.join(' '));
        messages.set(key, values);
        onMessage?.(key, rest.join(' '));
      } else others.push(...line.split('\r').filter(Boolean));
    };
    let outputBytes = 0;
    let unfinished = '';
    ssh.stdout.setEncoding('utf8').on('data', (chunk: string) => {
      outputBytes += Buffer.byteLength(chunk);
      if (outputBytes > outputLimitBytes) ssh.kill();
      // `readline` also splits at characters that `say` lets through.
      const lines = (unfinished + chunk).split('\n');
      unfinished = lines.pop() ?? '';
      for (const line of lines) readLine(line);
    });
    ssh.stdout.on('end', () => readLine(unfinished));
    const [code, signal] = await once(ssh, 'close').catch((cause) => {
      throw new CommandError(`cannot run ssh: ${errorText(cause)} (install the OpenSSH client)`, {
        cause,
      });
    });
    if (outputBytes > outputLimitBytes)
      throw new CommandError('the server printed too much output');
    return { status: (code ?? signal) as number | string, messages, others };
  }
}

/**
 * Wraps a command line for sh so that any login shell passes it on. Between single quotes, tcsh
 * refuses a line break and expands `!`, and fish interprets backslashes.
 */
function forAnyShell(command: string): string {
  const octal = (character: string) => character.charCodeAt(0).toString(8).padStart(4, '0');
  const escaped = command.replace(/[\n!'\\]/g, (character) => `\\${octal(character)}`);
  return `exec sh -c 'eval "exec $(printf %b "$1")"' sh '${escaped}'`;
}

async function askPassword(io: Io, address: SshAddress): Promise<string> {
  if (io.onKey === undefined)
    throw new CommandError(
      'sudo needs a password: run this command in a terminal, log in as root, or allow this user NOPASSWD',
    );
  const password = await askHidden(io, `Password for sudo on ${address}: `);
  if (password === undefined) throw new CommandError('no password was entered');
  return password;
}
