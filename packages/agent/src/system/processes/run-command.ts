import {
  formatGoDuration,
  isTimeout,
  shellPath,
  shellWord,
  withSignal,
} from '@tserf/core/internal';
import { failureText, type ProcessOptions, runProcess, shellProgram } from './run-process.js';
import { windowsProgram } from './windows.js';

export interface CommandOptions extends Pick<ProcessOptions, 'onOutput'> {
  /** When aborted, the command and everything that it started are ended. */
  readonly signal: AbortSignal;
  /** The command and everything that it started are ended after this time. */
  readonly timeoutMs: number;
  /** What errors call the command, such as `the hook 'after'`. Default: its first line, in quotes. */
  readonly name?: string | undefined;
  /** Replaces each `{}` in the command: the path of a file. It is quoted where necessary. */
  readonly file?: string;
  /** The directory in which the command runs. Default: that of the agent. */
  readonly dir?: string;
  /** Variables in addition to those of the agent. */
  readonly environment?: Readonly<Record<string, string>>;
  /** Its standard input. Default: empty. */
  readonly input?: Uint8Array;
  /** Whether background processes go on after a success, such as a server that the command started. Default: false. */
  readonly leavesGroup?: boolean;
}

/** A command that failed, did not start, or took too long. The message contains the end of its output. */
export class ShellCommandError extends Error {
  override readonly name = 'ShellCommandError';
  /** The message without the output. */
  readonly summary: string;
  /** The message without the command, which may contain passwords. */
  readonly reason: string;
  /** How it ended, such as `exit status 1`. */
  readonly failure: string;
  /** The end of what the command printed. */
  readonly output: string;
  /** It was killed, by its time limit or a signal, and did not get to report a result. */
  readonly wasKilled: boolean;

  /** @param name What the message calls the command. */
  constructor(name: string, failure: string, output: string, { wasKilled = false } = {}) {
    const summary = `${name} failed (${failure})`;
    super(`${summary}${quotation(output)}`);
    this.summary = summary;
    this.reason = `${failure}${quotation(output)}`;
    this.failure = failure;
    this.output = output;
    this.wasKilled = wasKilled;
  }
}

/** How many of the last bytes of the output are kept. */
const outputLimitBytes = 64 * 1024;

/** Error messages are single lines of the log. */
const quotedCharacters = 1_000;

/**
 * Runs a command from the options of a plugin, such as `nginx -t`, in the system's shell. Resolves to the last 64 KiB of its
 * output and errors when it exits with status 0. Background processes that it leaves behind are ended, except daemons,
 * unless `leavesGroup` is set.
 *
 * @param command A line for `/bin/sh`, or for cmd.exe on Windows; or an executable and its arguments, which arrive unchanged.
 * @throws {Error} On Windows, if cmd.exe would change the command, such as one of several lines.
 * @throws {ShellCommandError} with a message such as `'nginx -t' failed (exit status 1): unknown directive "sever"`
 */
export async function runCommand(
  command: string | readonly string[],
  { signal, timeoutMs, name, file, dir, environment, input, leavesGroup, onOutput }: CommandOptions,
): Promise<string> {
  const { script, program } = prepare(command, file, dir);
  return withSignal([signal], timeoutMs, async (limited) => {
    const options = {
      program,
      environment: { ...process.env, ...environment },
      input: input ?? new Uint8Array(),
      outputLimitBytes,
      hasOwnGroup: true,
      waitsForOutput: false,
      leavesGroup,
      onOutput,
    };
    const result = await runProcess(options, limited);
    const output = new TextDecoder().decode(result.output);
    const failure = isTimeout(limited)
      ? `timed out after ${formatGoDuration(timeoutMs)}`
      : failureText(result.end, program.file);
    if (failure === undefined) return output;
    // A command that handles SIGTERM exits with a status, although it has not finished.
    const wasKilled = limited.aborted || result.end.type === 'signalled';
    throw new ShellCommandError(name ?? quotedName(script), failure, output, { wasKilled });
  });
}

/** `script` is the command as a line, for messages. */
function prepare(command: string | readonly string[], file?: string, dir?: string) {
  if (typeof command === 'string') {
    // Simple paths stay as they are, so that a command may have its own quotes around `{}`.
    const script = file === undefined ? command : command.replaceAll('{}', () => shellPath(file));
    return { script, program: shellProgram(script, dir) };
  }
  const words = command.map((word) => word.replaceAll('{}', (mark) => file ?? mark));
  const script = words.map(shellWord).join(' ');
  const isWindows = process.platform === 'win32';
  return { script, program: isWindows ? windowsProgram(words, dir) : shellProgram(script, dir) };
}

function quotedName(script: string): string {
  const [first, ...rest] = script.trim().split(/\r?\n/);
  return `'${first}${rest.length > 0 ? ' …' : ''}'`;
}

function quotation(output: string): string {
  const lines = output.split(/\r?\n/).filter((line) => line.trim() !== '');
  return lines.length === 0 ? '' : `: ${lines.join('; ').slice(-quotedCharacters)}`;
}
