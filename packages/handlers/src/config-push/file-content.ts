import { normalize } from 'node:path';
import { z } from '@tserf/agent/plugin';
import { fileRefSchema } from '@tserf/rollout/protocol';

export const fileLimitBytes = 16 * 1_024 ** 2;

const command = z.string().min(1).max(1_024);

const user = String.raw`([A-Za-z_][\w.-]*|\d+)`;

/** What a spec says about a file: its content, attributes and commands. */
export const fileContentSchema = z.strictObject({
  file: fileRefSchema,
  /** Liquid, rendered on each node from the list of members. */
  isTemplate: z.boolean(),
  /** Present if the file is encrypted: hints at the keys of its recipients. */
  secretFor: z.string().optional(),
  /** Octal digits. Default: 600 for a secret, else the mode of the existing file, or 644. */
  mode: z
    .string()
    .regex(/^0?[0-7]{3}$/, 'must be three octal digits, such as 644')
    .optional(),
  /** `haproxy`, `haproxy:adm` or `:adm`. Default: the owner of the existing file. */
  owner: z
    .string()
    .regex(new RegExp(`^(${user}(:${user})?|:${user})$`), 'must be USER, USER:GROUP or :GROUP')
    .optional(),
  /** Commands in place of those that the configuration of the node has for this path. */
  validate: command.optional(),
  reload: command.optional(),
  /** Whether it also replaces a file that was changed by hand. */
  overwrites: z.boolean(),
});

export type FileContent = Readonly<z.output<typeof fileContentSchema>>;

/** Describes in one line how a value differs from its schema. */
export function problemsOf({ issues }: z.ZodError): string {
  return issues.map(({ path, message }) => `${path.join('.')} ${message}`.trim()).join('; ');
}

/** Other characters could change the meaning of a command that contains the path. */
const safePath = /^\/[\w./@%+=:,-]{0,1023}[\w@%+=:,-]$/;

/** Why this is no path for a pushed file; undefined if it is one. */
export function pathProblem(path: string): string | undefined {
  if (safePath.test(path) && normalize(path) === path) return undefined;
  return `'${path}' is not an absolute path of letters, digits and the characters . _ - @ % + = : ,`;
}
