import { goEscape } from '@tserf/core/internal';
import type { Io, TextSink } from './io.js';

/** Writes `text` followed by a newline (protocol/command-line §1.1). */
export function printLine(sink: TextSink, text: string): void {
  sink.write(`${text}\n`);
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: it matches control characters
const CONTROLS = /[\x00-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;
const CONTROLS_IN_LINES =
  // biome-ignore lint/suspicious/noControlCharactersInRegex: it matches control characters
  /[\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/g;

/**
 * Escapes control characters in a name, tag or other single value. Any member can send them, and a
 * terminal would interpret them (protocol/serf §17). Also escapes bidirectional text controls,
 * which can be used to spoof a name.
 */
export function showValue(text: string): string {
  return text.replace(CONTROLS, goEscape);
}

/**
 * Like {@link showValue}, but keeps newlines and tabs. Use it for text such as join errors and log
 * lines.
 */
export function showText(text: string): string {
  return text.replace(CONTROLS_IN_LINES, goEscape);
}

/**
 * An expected command failure. If `run` throws it, tserf prints the message and exits with code 1.
 */
export class CommandError extends Error {
  override readonly name = 'CommandError';
}

/**
 * Whether an error is a `CommandError`. Checks the name instead of using `instanceof`, because
 * packages in one process may each have their own copy of the class.
 */
export function isCommandError(error: unknown): error is CommandError {
  return error instanceof Error && error.name === 'CommandError';
}

interface FailureContext {
  readonly io: Io;
  readonly flags?: Readonly<Record<string, unknown>>;
  readonly isSerfCommand?: boolean | undefined;
}

/**
 * Prints an error on stdout, as Serf's commands do, and returns the exit code. With `-format=json`,
 * a command that Serf doesn't have prints it on stderr.
 */
export function printFailure(
  { io, flags, isSerfCommand }: FailureContext,
  prefix: string,
  reason: string,
): number {
  const sink = flags?.['format'] === 'json' && !isSerfCommand ? io.stderr : io.stdout;
  printLine(sink, `${prefix}: ${showText(reason)}`);
  return 1;
}
