import { duration, serviceNamePattern, z } from '@tserf/agent/plugin';
import { serviceShape } from '@tserf/rollout';

export const ruleSchema = z
  .strictObject({
    /** An absolute path. `*` stands for any characters except a slash, and `**` for any characters. */
    path: z.string().startsWith('/', 'must be an absolute path'),
    /** Must succeed before the file is replaced. `{}` is the path of the new file. */
    validate: z.string().min(1).optional(),
    /** Runs after the file was replaced. */
    reload: z.string().min(1).optional(),
    /** Whether the sender of a file may bring other commands: it can then do everything that the user of this agent can do. */
    allow_commands: z.boolean().default(false),
    /** The service that reads the file. Without it, a change drains nothing, and `health` is not watched between rollouts. */
    service: z
      .string()
      .regex(
        serviceNamePattern,
        "must have 1 to 64 letters, digits, dots, dashes or underscores, and be neither 'true' nor 'false'",
      )
      .optional(),
    ...serviceShape,
  })
  .refine(({ drain, service }) => drain === undefined || service !== undefined, {
    path: ['drain'],
    error: "needs to know which service to drain: add 'service: NAME' to this entry",
  });

export type Rule = z.output<typeof ruleSchema>;

export const options = z.strictObject({
  /** The files that others may write on this node. */
  files: z.array(ruleSchema).superRefine(reportShadowed).default([]),
  /** The directory that paths begin in: where a container sees the files of its host, for example. */
  root: z.string().startsWith('/', 'must be an absolute path').default('/'),
  /** Templates are rendered again when no member has changed for this time. */
  quiet_period: duration('2s'),
});

/** Every rollout plugin also has the option `unsigned`. */
export type Options = z.output<typeof options> & { readonly unsigned: boolean };

/** The first rule for a path. */
export function ruleFor(
  path: string,
  { files }: { readonly files: readonly Rule[] },
): Rule | undefined {
  return files.find((rule) => matches(rule.path, path));
}

/** The rules that could apply to some file inside a directory. */
export function rulesBelow(dir: string, { files }: { readonly files: readonly Rule[] }): Rule[] {
  const names = dir.split('/');
  return files.filter(({ path }) => {
    const [fixed = '', ...deep] = path.split('**');
    const patterns = (deep.length > 0 ? `${fixed}*` : fixed).split('/');
    if (deep.length === 0 && patterns.length <= names.length) return false;
    return names.every((name, index) => matches(patterns[index] ?? '*', name));
  });
}

function matches(pattern: string, path: string): boolean {
  const wildcards: Readonly<Record<string, string>> = { '**/': '(.*/)?', '**': '.*', '*': '[^/]*' };
  const source = pattern.replace(
    /(?<=\/)\*\*\/|\*\*?|[\\^$.|?+()[\]{}]/g,
    (token) => wildcards[token] ?? `\\${token}`,
  );
  return new RegExp(`^${source}$`).test(path);
}

/** The lists of several configuration files are concatenated, so a wildcard in one could silently disable the `validate` of another. */
function reportShadowed(files: Rule[], { addIssue }: z.RefinementCtx): void {
  for (const [index, { path }] of files.entries()) {
    // Only a wildcard matches the character `*`, so a rule that matches these texts matches every path that it stands for.
    const samples = [path.replaceAll('**', '*'), path.replaceAll('**', '*/*')];
    const earlier = files
      .slice(0, index)
      .find((rule) => samples.every((sample) => matches(rule.path, sample)));
    if (earlier === undefined) continue;
    const remedy = 'put this one first; configuration files are read in the order of their names';
    const message = `never applies, because the earlier entry '${earlier.path}' matches first (${remedy})`;
    addIssue({ code: 'custom', path: [index, 'path'], message });
  }
}
