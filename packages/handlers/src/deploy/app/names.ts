import { serviceNamePattern } from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';

/** App names and versions are also used as directory names. */
export const nameSchema = z
  .string()
  .regex(
    /^[A-Za-z0-9][A-Za-z0-9._+-]{0,63}$/,
    'must have 1 to 64 letters, digits, dots, dashes, plus signs or underscores, and start with a letter or digit',
  );

/** Reserved app names, which `tserf deploy` would parse as subcommands. */
export const subcommands = [
  'cancel',
  'forget',
  'jobs',
  'promote',
  'remove',
  'restart',
  'rollback',
  'schema',
  'start',
  'status',
  'stop',
  'unlock',
];

/** By the convention in docs/guides/service.md, the app with this name is the agent itself. */
export const agentApp = 'tserf';

/** An app is a service, so its name appears in the `down` and `drain` tags. */
export const appNameSchema = z
  .string()
  .refine(
    (name) => serviceNamePattern.test(name) && nameSchema.safeParse(name).success,
    "must have 1 to 64 letters, digits, dots, dashes or underscores, start with a letter or digit, and be neither 'true' nor 'false'",
  )
  .refine(
    (name) => !subcommands.includes(name),
    'is a subcommand of "tserf deploy": choose a different app name',
  )
  .refine(
    (name) => !name.includes('.tserf-'),
    "must not contain '.tserf-', which is reserved for an app's temporary containers",
  );

/** Returns why a version is invalid. Versions are used in paths and commands. */
export function versionProblem(version: string): string | undefined {
  const { error } = nameSchema.safeParse(version);
  return error && `the version ${error.issues[0]?.message}`;
}

/** The name of a process or a job. It appears in the names of units and services. */
export const processNameSchema = z
  .string()
  .regex(
    /^[a-z][a-z0-9-]{0,19}$/,
    'must be up to 20 lowercase letters, digits and dashes, starting with a letter',
  );

/** The process that gets requests. */
export const webProcess = 'web';

/** The process that `health` is about: `web`, or else the first one. */
export function mainProcessOf(names: readonly string[]): string {
  return names.includes(webProcess) ? webProcess : (names[0] ?? webProcess);
}

/** The file at the top of a release that defines how to build and run it. */
export const definitionFile = 'tserf.yaml';
