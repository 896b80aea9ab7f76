import { duration, shellWord, z } from '@tserf/agent/plugin';

export const optionsSchema = z.strictObject({
  allow: z
    .array(z.string().min(1))
    .optional()
    .describe(
      'The only commands that may run. `*` matches one word of letters, digits and `_./@%+=:,-` that does not start with `-` or contain `..`. Default: all commands.',
    ),
  allow_stdin: z
    .boolean()
    .optional()
    .describe(
      'Whether commands may receive standard input. This can bypass `allow`, because an allowed executable might read additional commands from its input. Default: `true` unless `allow` is set.',
    ),
  command_timeout: duration('1h').describe(
    'How long a command may run before it is killed. The `-timeout` flag can only shorten this limit.',
  ),
});

/** A word that has no shell metacharacters, is not a flag, and contains no `..`. */
const plainWord = String.raw`(?!-)(?:[\w/@%+=:,-]|(?<!\.)\.(?!\.))+`;

/**
 * A stricter version for Windows, because cmd.exe expands `%NAME%`, splits arguments at `,` and
 * `=`, and treats a slash as a flag even within a word (`rd dir/s`).
 */
const plainWindowsWord = String.raw`(?!-)(?:[\w@+:-]|(?<!\.)\.(?!\.))+`;

/** Whether any pattern in the `allow` option matches the whole command. */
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

/**
 * Quotes an argument the way Windows patterns are written, with literal backslashes and double
 * quotes.
 */
function windowsWord(word: string): string {
  return /^[\w./\\@+=:,-]+$/.test(word) ? word : `"${word.replaceAll('"', '""')}"`;
}
