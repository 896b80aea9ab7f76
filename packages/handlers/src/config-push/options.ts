import { serviceNamePattern } from '@tserf/agent/experimental';
import { duration, z } from '@tserf/agent/plugin';
import { serviceShape } from '@tserf/rollout';
import { absolutePath } from '../shared/absolute-path.js';
import { isPushable } from './destination.js';

export const ruleSchema = z
  .strictObject({
    path: z
      .string()
      .startsWith('/', { error: 'must be an absolute path', abort: true })
      .refine((path) => !path.endsWith('/'), {
        error: 'matches no file (for the files of a directory, add * or **)',
        abort: true,
      })
      .refine(
        (path) => isPushable(path.replaceAll('*', 'x')),
        'matches no file that can be pushed: it must be a normalized path of letters, digits, the wildcards * and **, and . _ - @ % + = : ,',
      )
      .describe(
        'An absolute path. `*` matches any characters except a slash, and `**` matches any characters.',
      ),
    validate: z
      .string()
      .min(1)
      .optional()
      .describe(
        'A command that must succeed before the file is replaced. `{}` is the path of the new file.',
      ),
    reload: z
      .string()
      .min(1)
      .optional()
      .describe(
        'A command that makes the service reload the file after it is replaced. `{}` is the path of the file, here and in `health` and `log`.',
      ),
    allow_commands: z
      .boolean()
      .default(false)
      .describe(
        "Whether a push may supply its own commands. This lets the sender run anything as the agent's user.",
      ),
    service: z
      .string()
      .regex(
        serviceNamePattern,
        "must have 1 to 64 letters, digits, dots, dashes or underscores, and be neither 'true' nor 'false'",
      )
      .optional()
      .describe(
        'The service that reads the file. Required for `drain`. If set, `health` keeps running between rollouts, and a node where the check fails lists the service in its `down` tag.',
      ),
    ...serviceShape,
  })
  .refine(({ drain, service }) => drain === undefined || service !== undefined, {
    path: ['drain'],
    error: "requires a service to drain: add 'service: NAME' to this entry",
  });

export type Rule = z.output<typeof ruleSchema>;

export const options = z.strictObject({
  files: z
    .array(ruleSchema)
    .superRefine(reportShadowed)
    .default([])
    .describe('The files that this node accepts. The first entry that matches a path applies.'),
  root: absolutePath
    .default('/')
    .describe(
      "The directory that paths are resolved against, for an agent in a container that has the host's files mounted elsewhere.",
    ),
  quiet_period: duration('2s').describe(
    'How long membership must be stable before templates are rendered again.',
  ),
});

/** Every rollout plugin also has the `unsigned` option. */
export type Options = z.output<typeof options> & { readonly unsigned: boolean };

/** Returns the first rule that matches a path. */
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

/**
 * Reports rules that are shadowed by an earlier rule. Rule lists from several configuration files
 * are concatenated, so a wildcard in one file could silently disable a `validate` command in
 * another.
 */
function reportShadowed(files: Rule[], { addIssue }: z.RefinementCtx): void {
  for (const [index, { path }] of files.entries()) {
    // A literal `*` in a sample can only be matched by a wildcard, so an earlier rule that matches
    // both samples also matches every path that this pattern matches.
    const samples = [path.replaceAll('**', '*'), path.replaceAll('**', '*/*')];
    const earlier = files
      .slice(0, index)
      .find((rule) => samples.every((sample) => matches(rule.path, sample)));
    if (earlier === undefined) continue;
    const remedy =
      'move this entry before it; note that configuration files are read in lexical order';
    const message = `never applies, because the earlier entry '${earlier.path}' matches first (${remedy})`;
    addIssue({ code: 'custom', path: [index, 'path'], message });
  }
}
