import { z } from '@tserf/agent/plugin';
import { sha256Schema } from '@tserf/rollout/protocol';

/** The size of a push is limited because a node holds all its files in memory. */
export const pushLimits = { maxEntries: 1_000, maxBytes: 16 * 1_024 ** 2 };

const command = z.string().min(1).max(1_024);

const user = String.raw`([A-Za-z_][\w.-]*|\d+)`;

/** The content of a push spec: the files, their attributes and their commands. */
export const fileContentSchema = z.strictObject({
  /** Paths in the manifest are relative to the resource's directory. */
  manifest: sha256Schema,
  /** The files are Liquid templates, rendered on each node from the member list. */
  isTemplate: z.boolean(),
  /** Hints that identify the recipients' keys. Present only if the files are encrypted. */
  secretFor: z.string().optional(),
  /**
   * Octal digits. Default: 600 for a secret, otherwise the mode of the existing file or the one in
   * the manifest: see modes.ts.
   */
  mode: z
    .string()
    .regex(/^0?[0-7]{3}$/, 'must be three octal digits, such as 644')
    .optional(),
  /** `haproxy`, `haproxy:adm` or `:adm`. Default: the owner of the existing file. */
  owner: z
    .string()
    .regex(new RegExp(`^(${user}(:${user})?|:${user})$`), 'must be USER, USER:GROUP or :GROUP')
    .optional(),
  /** These override the commands that the node has configured for this path. */
  validate: command.optional(),
  reload: command.optional(),
  /** Whether to replace files that were edited by hand. */
  overwrites: z.boolean(),
});

export type FileContent = Readonly<z.output<typeof fileContentSchema>>;

/** The content of a spec that has each node put back what it had before the first push. */
export const originalContentSchema = z.strictObject({ restores: z.literal('original') });

export const original = { version: 'original', content: { restores: 'original' } } as const;

export function isOriginal(content: unknown): boolean {
  return originalContentSchema.safeParse(content).success;
}

/** The mode that a push gives to all its files, whether they exist or not. */
export function requestedMode({ mode, secretFor }: FileContent): number | undefined {
  if (mode !== undefined) return Number.parseInt(mode, 8);
  return secretFor === undefined ? undefined : 0o600;
}

/** Describes the fields that this version knows, in either kind of content. */
export const knownContentSchema = z.union([fileContentSchema, originalContentSchema]);

/** Formats schema validation errors as one line. */
export function problemsOf({ issues }: z.ZodError): string {
  return issues.map(({ path, message }) => `${path.join('.')} ${message}`.trim()).join('; ');
}
