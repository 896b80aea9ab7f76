import { duration, z } from '@tserf/agent/plugin';
import { serviceShape } from '@tserf/rollout';

export const ruleSchema = z.strictObject({
  /** An absolute path. `*` stands for any characters except a slash. */
  path: z.string().startsWith('/', 'must be an absolute path'),
  /** Must succeed before the file is replaced. `{}` is the path of the new file. */
  validate: z.string().min(1).optional(),
  /** Runs after the file was replaced. */
  reload: z.string().min(1).optional(),
  /** Whether the sender of a file may bring other commands: it can then do everything that the user of this agent can do. */
  allow_commands: z.boolean().default(false),
  ...serviceShape,
});

export type Rule = z.output<typeof ruleSchema>;

export const options = z.strictObject({
  /** The files that others may write on this node. */
  files: z.array(ruleSchema).default([]),
  /** The directory that paths begin in: where a container sees the files of its host, for example. */
  root: z.string().startsWith('/', 'must be an absolute path').default('/'),
  /** Templates are rendered again when no member has changed for this time. */
  quiet_period: duration('2s'),
});

/** Every rollout plugin also has the option `unsigned`. */
export type Options = z.output<typeof options> & { readonly unsigned: boolean };

/** The first rule for a path. */
export function ruleFor(path: string, { files }: Pick<Options, 'files'>): Rule | undefined {
  return files.find((rule) => {
    const parts = rule.path.split('*').map((part) => part.replace(/[\\^$.|?+()[\]{}]/g, '\\$&'));
    return new RegExp(`^${parts.join('[^/]*')}$`).test(path);
  });
}
