import { pairs } from './words.js';

/** A command line that is safe to paste into a shell, although its words may come from other machines. */
export function commandLine(
  command: string,
  flags: readonly string[],
  ...args: readonly string[]
): string {
  const endOfFlags = args.some((word) => word.startsWith('-')) ? ['--'] : [];
  return ['tserf', command, ...[...flags, ...endOfFlags, ...args].map(quoted)].join(' ');
}

/** A command line of a rollout kind. The name of its command comes from another machine, too. */
export function kindCommand(command: string, words: readonly string[], ...args: readonly string[]) {
  return commandLine(quoted(command), words, ...args);
}

export const systemctlStatus = (unit: string) =>
  `systemctl status ${unit.startsWith('-') ? '-- ' : ''}${quoted(unit)}`;

/** A pattern for `-to` that matches only this text. */
export const literalPattern = (text: string) => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');

export const toFlags = (to: Readonly<Record<string, string>>) =>
  pairs(to).flatMap((pair) => ['-to', pair]);

function quoted(word: string): string {
  if (/^[\w/.-][\w@%+=:,./-]*$/.test(word)) return word;
  // A terminal acts on control characters even between quotes. In fish, so does a backslash.
  return `'${word.replace(/\p{C}/gu, '?').replace(/['\\]/g, "'\\$&'")}'`;
}
