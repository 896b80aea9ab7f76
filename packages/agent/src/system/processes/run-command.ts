import {
  formatGoDuration,
  isTimeout,
  shellPath,
  shellWord,
  withSignal,
} from '@tserf/core/internal';
import { failureWithOutput, quotedOutput } from './quoted-output.js';
import { failureText, type ProcessOptions, runProcess, shellProgram } from './run-process.js';
import { windowsProgram } from './windows.js';

export interface CommandOptions extends Pick<ProcessOptions, 'onOutput' | 'onErrorOutput'> {
  /** When aborted, the command's process group is killed. */
  readonly signal: AbortSignal;
  /** Time in milliseconds after which the command's process group is killed. */
  readonly timeoutMs: number;
  /**
   * The command's name in error messages, such as `the hook 'after'`. Default: its program, in
   * quotes. Leave out the arguments, because clients with the permission `read` may see it.
   */
  readonly name?: string | undefined;
  /** A file path to substitute for each `{}` in the command. It is quoted if necessary. */
  readonly file?: string;
  /** The working directory. Default: the agent's. */
  readonly dir?: string;
  /** Environment variables to add to the agent's. */
  readonly environment?: Readonly<Record<string, string>>;
  /** The command's standard input. Default: empty. */
  readonly input?: Uint8Array;
  /**
   * Whether to leave background processes running after a success, such as a server that the
   * command started. Default: false.
   */
  readonly keepBackground?: boolean;
  /** Says what to do about a failure, such as which option sets `timeoutMs`, for the error message. */
  readonly remedy?:
    | ((failure: { readonly hasTimedOut: boolean; readonly output: string }) => string | undefined)
    | undefined;
}

/**
 * A command failed, could not be started, or timed out. The message includes the tail of its
 * output, which the agent hides from clients without the permission `monitor`, even if the message
 * or `reason` has become part of another text.
 */
export class ShellCommandError extends Error {
  override readonly name = 'ShellCommandError';
  /** The message without the output. */
  readonly summary: string;
  /** The message without the command, which may contain passwords. */
  readonly reason: string;
  /** The cause of the failure, such as `exit status 1`. */
  readonly failure: string;
  /** The tail of the command's output. */
  readonly output: string;
  /** Whether the command was killed by its timeout or a signal before it could report a result. */
  readonly wasKilled: boolean;
  /** The command's exit status, unless it was killed or could not be started. */
  readonly exitStatus: number | undefined;

  /** @param name The command's name in the message. */
  constructor(
    name: string,
    failure: string,
    output: string,
    {
      wasKilled = false,
      exitStatus,
    }: { wasKilled?: boolean; exitStatus?: number | undefined } = {},
  ) {
    const summary = `${name} failed (${failure})`;
    super(`${summary}${quotedOutput(output)}`);
    this.summary = summary;
    this.reason = failureWithOutput(failure, output);
    this.failure = failure;
    this.output = output;
    this.wasKilled = wasKilled;
    this.exitStatus = exitStatus;
  }
}

/** Number of trailing output bytes to keep. */
const outputLimitBytes = 64 * 1024;

/**
 * Runs a command from a plugin's options, such as `nginx -t`, in the system shell. If it exits with
 * status 0, this resolves to the last 64 KiB of its combined standard output and error. Unless
 * `keepBackground` is set, any background processes other than daemons are then killed.
 *
 * @param command A line for `/bin/sh` (cmd.exe on Windows), or an executable and its arguments,
 *   which are passed unchanged.
 * @throws {Error} On Windows, if cmd.exe would alter the command, for example because it has
 *   several lines.
 * @throws {ShellCommandError} With a message such as
 *   `'nginx' failed (exit status 1): unknown directive "sever"`.
 */
export async function runCommand(
  command: string | readonly string[],
  {
    signal,
    timeoutMs,
    name,
    file,
    dir,
    environment,
    input,
    keepBackground,
    onOutput,
    onErrorOutput,
    remedy,
  }: CommandOptions,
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
      keepBackground,
      onOutput,
      onErrorOutput,
    };
    const result = await runProcess(options, limited);
    const output = new TextDecoder().decode(result.output);
    // A command that traps SIGTERM exits with a status, even 0, although it was interrupted.
    const failure = isTimeout(limited)
      ? `timed out after ${formatGoDuration(timeoutMs)}`
      : (failureText(result.end, program.file) ?? (limited.aborted ? 'aborted' : undefined));
    if (failure === undefined) return output;
    const wasKilled = limited.aborted || result.end.type === 'signalled';
    const advice = remedy?.({ hasTimedOut: isTimeout(limited), output });
    const text = advice === undefined ? failure : `${failure}; ${advice}`;
    const exitStatus = !wasKilled && result.end.type === 'exited' ? result.end.code : undefined;
    throw new ShellCommandError(name ?? commandName(script), text, output, {
      wasKilled,
      exitStatus,
    });
  });
}

/**
 * Builds the program for a command. The returned `script` is the command as a single string, for
 * use in messages.
 */
function prepare(command: string | readonly string[], file?: string, dir?: string) {
  if (typeof command === 'string') {
    // Simple paths are not quoted, so a command can put its own quotes around `{}`.
    const script = file === undefined ? command : command.replaceAll('{}', () => shellPath(file));
    return { script, program: shellProgram(script, dir) };
  }
  const words = command.map((word) => word.replaceAll('{}', (mark) => file ?? mark));
  const script = words.map(shellWord).join(' ');
  const isWindows = process.platform === 'win32';
  return { script, program: isWindows ? windowsProgram(words, dir) : shellProgram(script, dir) };
}

/** Names a command line by its program, since arguments and variable assignments may contain passwords. */
export function commandName(script: string): string {
  const [, program] = /^\s*([\w./\\:-]+)(?:\s|$)/.exec(script) ?? [];
  return program === undefined ? 'the command' : `'${program}'`;
}
