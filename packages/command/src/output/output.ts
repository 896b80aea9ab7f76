import { goEscape } from '@tserf/core/internal';
import type { CommandContext } from '../definition/command-types.js';
import { choice, type FlagTable } from '../definition/flags.js';
import type { Io, TextSink } from './io.js';
import { formatJson, type JsonValue } from './json.js';

/** Writes one message with one newline (protocol/command-line §1.1). */
export function printLine(sink: TextSink, text: string): void {
  sink.write(`${text}\n`);
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: it matches control characters
const CONTROLS = /[\x00-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;
const CONTROLS_IN_LINES =
  // biome-ignore lint/suspicious/noControlCharactersInRegex: it matches control characters
  /[\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/g;

/**
 * Escapes control characters in a name, tag or other single value. Any member can send them, and a terminal would execute
 * them (protocol/serf §17). Also escapes characters that change the text direction: they make a name look like another.
 */
export function showValue(text: string): string {
  return text.replace(CONTROLS, goEscape);
}

/** Escapes the same characters except newlines and tabs, for text such as join errors and log lines. */
export function showText(text: string): string {
  return text.replace(CONTROLS_IN_LINES, goEscape);
}

/** The flag of commands that print one message. Serf has no JSON for them. */
export const formatFlag = {
  format: choice('FORMAT', '"text" or "json".', ['text', 'json']),
} satisfies FlagTable;

export type FormatContext = Pick<CommandContext<typeof formatFlag>, 'flags' | 'io'>;

/** A reason why a command cannot do its work, as the user sees it. */
export class CommandError extends Error {
  override readonly name = 'CommandError';
}

/** Prints an error on stdout, as Serf's commands do, and returns the exit code. */
export function printFailure({ stdout }: Io, prefix: string, reason: string): number {
  printLine(stdout, `${prefix}: ${showText(reason)}`);
  return 1;
}

/** Prints the result of a command as JSON or as text, and returns the exit code 0. Without a `message`, the text is empty. */
export function printResult(
  { flags, io }: Pick<CommandContext<FlagTable>, 'flags' | 'io'>,
  message: string | undefined,
  result: JsonValue,
): number {
  if (flags['format'] === 'json') printLine(io.stdout, formatJson(result));
  else if (message !== undefined) printLine(io.stdout, message);
  return 0;
}

/** Prints a line about the progress of a command, but nothing before a JSON document. */
export function printText({ flags, io }: FormatContext, line: string): void {
  if (flags.format === 'text') printLine(io.stdout, line);
}
