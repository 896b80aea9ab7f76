import { duration, z } from '@tserf/agent/plugin';

export const optionsSchema = z.strictObject({
  allow: z
    .array(z.string().min(1))
    .optional()
    .describe('The only commands that may run. `*` stands for a plain word. Default: all.'),
  time_limit: duration('1h').describe('A command is killed after this time.'),
});

/** Has no meaning for a shell, is no flag, and leads into no parent directory. */
const plainWord = String.raw`(?!-)(?:[\w/@%+=:,-]|(?<!\.)\.(?!\.))+`;

/** Whether one of the patterns of the option `allow` matches the whole command. */
export function isAllowed(command: string, allow: readonly string[] | undefined): boolean {
  const sourceOf = (pattern: string) =>
    pattern.replace(/[\\^$.|?+()[\]{}]/g, '\\$&').replace(/\*+/g, plainWord);
  return allow?.some((pattern) => new RegExp(`^${sourceOf(pattern)}$`).test(command)) ?? true;
}
