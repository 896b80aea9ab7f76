import { duration, shellWord, z } from '@tserf/agent/plugin';

export const optionsSchema = z.strictObject({
  allow: z
    .array(z.string().min(1))
    .optional()
    .describe('The only commands that may run. `*` stands for a plain word. Default: all.'),
  allow_stdin: z
    .boolean()
    .optional()
    .describe('Whether commands may get standard input. Default: only without `allow`.'),
  time_limit: duration('1h').describe('A command is killed after this time.'),
});

/** Has no meaning for a shell, is no flag, and leads into no parent directory. */
const plainWord = String.raw`(?!-)(?:[\w/@%+=:,-]|(?<!\.)\.(?!\.))+`;

/** Also: cmd.exe expands `%NAME%`, splits arguments at `,` and `=`, and reads a slash as a flag even within a word: `rd dir/s`. */
const plainWindowsWord = String.raw`(?!-)(?:[\w@+:-]|(?<!\.)\.(?!\.))+`;

/** Whether one of the patterns of the option `allow` matches the whole command. */
export function isAllowed(
  command: string | readonly string[],
  allow: readonly string[] | undefined,
): boolean {
  const isWindows = process.platform === 'win32';
  const quote = isWindows ? windowsWord : shellWord;
  const line = typeof command === 'string' ? command : command.map(quote).join(' ');
  const word = isWindows ? plainWindowsWord : plainWord;
  const sourceOf = (pattern: string) =>
    pattern.replace(/[\\^$.|?+()[\]{}]/g, '\\$&').replace(/\*+/g, word);
  return allow?.some((pattern) => new RegExp(`^${sourceOf(pattern)}$`).test(line)) ?? true;
}

/** Spells an argument as a pattern for Windows does: backslashes are plain, and quotes are double. */
function windowsWord(word: string): string {
  return /^[\w./\\@+=:,-]+$/.test(word) ? word : `"${word.replaceAll('"', '""')}"`;
}
