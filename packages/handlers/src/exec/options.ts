import { duration, shellWord, z } from '@tserf/agent/plugin';

export const optionsSchema = z.strictObject({
  allow: z
    .array(z.string().min(1))
    .optional()
    .describe('The only commands that may run. `*` stands for a plain word. Default: all.'),
  time_limit: duration('1h').describe('A command is killed after this time.'),
});

/** Has no meaning for a shell, is no flag, and leads into no parent directory. */
const plainWord = String.raw`(?!-)(?:[\w/@%+=:,-]|(?<!\.)\.(?!\.))+`;

/** Also: cmd.exe expands `%NAME%`, splits arguments at `,` and `=`, and a flag begins with a slash. */
const plainWindowsWord = String.raw`(?![-/])(?:[\w/@+:-]|(?<!\.)\.(?!\.))+`;

/** Whether one of the patterns of the option `allow` matches the whole command. */
export function isAllowed(
  command: string | readonly string[],
  allow: readonly string[] | undefined,
): boolean {
  const line = typeof command === 'string' ? command : command.map(shellWord).join(' ');
  const word = process.platform === 'win32' ? plainWindowsWord : plainWord;
  const sourceOf = (pattern: string) =>
    pattern.replace(/[\\^$.|?+()[\]{}]/g, '\\$&').replace(/\*+/g, word);
  return allow?.some((pattern) => new RegExp(`^${sourceOf(pattern)}$`).test(line)) ?? true;
}
