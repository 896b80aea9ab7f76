import { formatJson, type JsonValue } from '../output/json.js';
import { printLine } from '../output/output.js';
import type { CommandContext } from './command-types.js';
import { choice, type FlagTable } from './flags.js';

/** `-format=text|json`, which selects the form in which a command's result is printed. */
export const formatFlag = {
  format: choice('FORMAT', '"text" or "json".', ['text', 'json']),
} satisfies FlagTable;

export type FormatContext = Pick<CommandContext<typeof formatFlag>, 'flags' | 'io'>;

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
