import { nearestWord } from '@tserf/core/internal';
import { wrapWords } from '../output/fit-table.js';
import { sortedByName } from '../output/order.js';
import type { CommandEntry, CommandGroupDefinition, CommandText } from './command-types.js';
import type { FlagTable } from './flags.js';

const WIDTH = 80;
const INDENT = '  ';

/**
 * Formats a command's help (usage, description, options and examples), without a trailing newline.
 */
export function formatHelp(text: CommandText, flags: FlagTable): string {
  const parts = [`Usage: tserf ${text.usage}`, ...formatParagraphs(text.description)];
  const { own, common } = partitionFlags(flags);
  if (own.length > 0) parts.push(`Options:\n\n${formatFlags(own)}`);
  if (common.length > 0) parts.push(`Common options:\n\n${formatFlags(common)}`);
  if (text.examples) parts.push(`Examples:\n\n${formatExamples(text.examples)}`);
  return parts.join('\n\n');
}

/** `ownHelp` is the help of the group's fallback command, if it has one. */
export function formatGroupHelp(
  { name, description, commands }: CommandGroupDefinition,
  ownHelp?: string,
): string {
  return [
    ownHelp ?? `Usage: tserf ${name} <command> [<args>]`,
    ...formatParagraphs(description),
    `Commands:\n\n${formatCommandRows(commands).trimEnd()}`,
    `Run "tserf ${name} <command> -h" for help on a command.`,
  ].join('\n\n');
}

/** Whether an argument is `-h`, `-help` or `--help`. */
export function isHelpFlag(argument: string): boolean {
  return argument === '-h' || argument === '-help' || argument === '--help';
}

/**
 * Returns a `. Did you mean "…"?` suffix for an error message if one of `words` is similar to
 * `typed`, or else an empty string.
 */
export function didYouMean(typed: string | undefined, words: readonly string[]): string {
  if (typed === undefined) return '';
  const completed = words.find((word) => typed.length > 1 && word.startsWith(typed));
  const nearest = completed ?? nearestWord(typed, words);
  return nearest === undefined ? '' : `. Did you mean "${nearest}"?`;
}

/**
 * Formats one indented line per command, sorted by name. Names are padded to `width`, which
 * defaults to the longest.
 */
export function formatCommandRows(
  table: readonly CommandEntry[],
  width = Math.max(0, ...table.map(({ name }) => name.length)),
): string {
  return sortedByName(table)
    .map(({ name, summary }) => `    ${name.padEnd(width)}    ${summary}\n`)
    .join('');
}

/** Describes a flag for the help: its form, such as `-format=FORMAT`, and its description. */
export function describeFlag(
  name: string,
  flag: FlagTable[string],
): { form: string; about: string } {
  const separator = flag.value.includes('=') ? ' ' : '=';
  return {
    form: flag.value === '' ? `-${name}` : `-${name}${separator}${flag.value}`,
    about: flag.about + choicesNote(flag) + defaultNote(flag),
  };
}

export type NamedFlag = readonly [name: string, flag: FlagTable[string]];

/** Separates a command's own flags from those that it shares with many others. */
export function partitionFlags(flags: FlagTable): { own: NamedFlag[]; common: NamedFlag[] } {
  const all = Object.entries(flags);
  return {
    own: all.filter(([, flag]) => !flag.isCommon),
    common: all.filter(([, flag]) => flag.isCommon),
  };
}

function formatFlags(flags: readonly NamedFlag[]): string {
  const rows = flags.map(([name, flag]) => describeFlag(name, flag));
  const column = Math.max(0, ...rows.map(({ form }) => form.length)) + 2;
  return rows
    .map(({ form, about }) => {
      const lines = wrap(about, ' '.repeat(INDENT.length + column));
      return INDENT + form.padEnd(column) + lines.trimStart();
    })
    .join('\n');
}

function choicesNote({ kind, about, choices = [], fallback }: FlagTable[string]): string {
  if (kind !== 'choice') return '';
  const words = about.split(/[^\w-]+/);
  if (choices.every((choice) => words.includes(choice))) return '';
  return ` One of: ${choices.join(', ')}. Default: ${fallback}.`;
}

/**
 * Returns the default to show for a text or integer flag. Other kinds of flags state their default
 * in their description.
 */
function defaultNote({ kind, fallback }: FlagTable[string]): string {
  const isShown = (kind === 'text' || kind === 'integer') && Boolean(fallback);
  return isShown ? ` Default: ${fallback}.` : '';
}

function formatExamples(examples: NonNullable<CommandText['examples']>): string {
  return examples
    .map(([command, meaning]) => `${INDENT}$ ${command}\n${wrap(meaning, '      ')}`)
    .join('\n\n');
}

function formatParagraphs(description: CommandText['description']): string[] {
  return [description].flat().map((paragraph) => wrap(paragraph, INDENT));
}

function wrap(paragraph: string, indent: string): string {
  return wrapWords(paragraph, WIDTH - indent.length)
    .map((line) => indent + line)
    .join('\n');
}
