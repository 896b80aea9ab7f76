import { z } from '@tserf/agent/plugin';
import { sha256Schema } from '@tserf/rollout/protocol';

/** A node holds all files of a push in memory. */
export const pushLimits = { maxEntries: 1_000, maxBytes: 16 * 1_024 ** 2 };

const command = z.string().min(1).max(1_024);

const user = String.raw`([A-Za-z_][\w.-]*|\d+)`;

/** What a spec says about its files: their contents, attributes and commands. */
export const fileContentSchema = z.strictObject({
  /** Its paths are relative to the directory of the resource. */
  manifest: sha256Schema,
  /** Liquid, rendered on each node from the list of members. */
  isTemplate: z.boolean(),
  /** Present if the files are encrypted: hints at the keys of their recipients. */
  secretFor: z.string().optional(),
  /** Octal digits. Default: 600 for a secret, else the mode of the existing file, or that in the manifest. */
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
