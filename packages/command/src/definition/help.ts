import { nearestWord } from '@tserf/core/internal';
import { sortedByName } from '../output/order.js';
import type { CommandEntry, CommandGroupDefinition, CommandText } from './command-types.js';
import type { FlagTable } from './flags.js';

const WIDTH = 80;
const INDENT = '  ';

/** A command's help: usage, description, options in columns, examples. No newline at the end. */
export function formatHelp(text: CommandText, flags: FlagTable): string {
  const parts = [`Usage: tserf ${text.usage}`, ...formatParagraphs(text.description)];
  const options = formatFlags(flags);
  if (options !== '') parts.push(`Options:\n\n${options}`);
  if (text.examples) parts.push(`Examples:\n\n${formatExamples(text.examples)}`);
  return parts.join('\n\n');
}

/** `ownHelp` is the help of the command that the group itself is, if there is one. */
export function formatGroupHelp(
  { name, description, commands }: CommandGroupDefinition,
  ownHelp?: string,
): string {
  return [
    ownHelp ?? `Usage: tserf ${name} <command> [<args>]`,
    ...formatParagraphs(description),
    `Commands:\n\n${formatRows(commands).trimEnd()}`,
    `"tserf ${name} <command> -h" explains a command.`,
  ].join('\n\n');
}

/** The list of commands in Serf's layout, with an empty line at the end (protocol/command-line §2). */
export function formatCommandList(table: readonly CommandEntry[]): string {
  return `Usage: tserf [--version] [--help] <command> [<args>]\n\nAvailable commands are:\n${formatRows(table)}\n`;
}

/** A question to add to an error message when one of `words` is close to `typed`; otherwise nothing. */
export function didYouMean(typed: string | undefined, words: readonly string[]): string {
  if (typed === undefined) return '';
  const completed = words.find((word) => typed.length > 1 && word.startsWith(typed));
  const nearest = completed ?? nearestWord(typed, words);
  return nearest === undefined ? '' : `. Did you mean "${nearest}"?`;
}

function formatRows(table: readonly CommandEntry[]): string {
  const width = Math.max(0, ...table.map(({ name }) => name.length));
  return sortedByName(table)
    .map(({ name, synopsis }) => `    ${name.padEnd(width)}    ${synopsis}\n`)
    .join('');
}

function formatFlags(flags: FlagTable): string {
  const rows = Object.entries(flags).map(([name, { kind, value, about, fallback }]) => ({
    form: value === '' ? `-${name}` : `-${name}=${value}`,
    about: about + defaultNote(kind, fallback),
  }));
  const column = Math.max(0, ...rows.map(({ form }) => form.length)) + 2;
  return rows
    .map(({ form, about }) => {
      const lines = wrap(about, ' '.repeat(INDENT.length + column));
      return INDENT + form.padEnd(column) + lines.trimStart();
    })
    .join('\n');
}

/** Other kinds of flags describe their default in words. */
function defaultNote(kind: string, fallback: unknown): string {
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
  const lines: string[] = [];
  let line = '';
  for (const word of paragraph.split(' ')) {
    if (line !== '' && indent.length + line.length + 1 + word.length > WIDTH) {
      lines.push(indent + line);
      line = word;
    } else {
      line = line === '' ? word : `${line} ${word}`;
    }
  }
  return [...lines, indent + line].join('\n');
}
