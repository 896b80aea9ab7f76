import { pairs } from './words.js';

/**
 * Builds a command line that is safe to paste into a shell, even if its words come from other
 * machines.
 */
export function commandLine(
  command: string,
  flags: readonly string[],
  ...args: readonly string[]
): string {
  const endOfFlags = args.some((word) => word.startsWith('-')) ? ['--'] : [];
  return ['tserf', command, ...[...flags, ...endOfFlags, ...args].map(quoted)].join(' ');
}

/**
 * Builds a command line for a rollout kind. The command name is quoted because it also comes from
 * another machine.
 */
export function kindCommand(command: string, words: readonly string[], ...args: readonly string[]) {
  return commandLine(quoted(command), words, ...args);
}

export const systemctlStatus = (unit: string) =>
  `systemctl status ${unit.startsWith('-') ? '-- ' : ''}${quoted(unit)}`;

/** Returns a `-to` pattern that matches this text literally. */
export const literalPattern = (text: string) => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');

export const toFlags = (to: Readonly<Record<string, string>>) =>
  pairs(to).flatMap((pair) => ['-to', pair]);

function quoted(word: string): string {
  if (/^[\w/.-][\w@%+=:,./-]*$/.test(word)) return word;
  // Replace control characters and escape backslashes, because terminals interpret control
  // characters even inside quotes, and fish interprets backslashes there.
  return `'${word.replace(/\p{C}/gu, '?').replace(/['\\]/g, "'\\$&'")}'`;
}
