import { formatJson, type JsonValue } from '../output/json.js';
import { printLine } from '../output/output.js';
import type { CommandContext } from './command-types.js';
import { choice, commonFlags, type FlagTable } from './flags.js';

/** The `-format=text|json` flag, which selects a command's output format. */
export const formatFlag = commonFlags({
  format: choice('FORMAT', '"text" or "json".', ['text', 'json']),
});

/** The part of a command's context that is needed to print results. */
export type FormatContext = Pick<CommandContext<typeof formatFlag>, 'flags' | 'io'>;

/**
 * Prints a command's result as JSON or text, and returns exit code 0. In text mode, prints nothing
 * if `message` is undefined.
 */
export function printResult(
  { flags, io }: Pick<CommandContext<FlagTable>, 'flags' | 'io'>,
  message: string | undefined,
  result: JsonValue,
): number {
  if (flags['format'] === 'json') printLine(io.stdout, formatJson(result));
  else if (message !== undefined) printLine(io.stdout, message);
  return 0;
}

/**
 * Prints a line to stdout in text mode only, so that progress messages don't corrupt JSON output.
 */
export function printText({ flags, io }: FormatContext, line: string): void {
  if (flags.format === 'text') printLine(io.stdout, line);
}
