import { resolve } from 'node:path';
import { localPath, serviceNamePattern, z } from '@tserf/agent/plugin';
import { serviceShape } from '@tserf/rollout';
import { isShared } from './shared-dirs.js';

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
  'promote',
  'remove',
  'restart',
  'rollback',
  'status',
  'unlock',
  'sign',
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
  );

/** Returns why a version is invalid. Versions are used in paths and commands. */
export function versionProblem(version: string): string | undefined {
  const { error } = nameSchema.safeParse(version);
  return error && `the version ${error.issues[0]?.message}`;
}

/**
 * How long an app is drained before a restart, unless it sets the `drain` option. Apps that only
 * reload are not drained by default.
 */
export const defaultDrainMs = 5_000;

/** A supervised app's name, prefixed with `tserf-app-`, must be a valid user name. */
const supervisedNamePattern = /^[a-z][a-z0-9-]{0,20}$/;

const variableNameSchema = z
  .string()
  .regex(/^[A-Za-z_]\w*$/, 'must consist of letters, digits and underscores')
  .refine((name) => !name.startsWith('DEPLOY_'), 'must not start with DEPLOY_');

const variableValueSchema = z
  .union([z.string(), z.number(), z.boolean()], 'must be a string, a number, true or false')
  .transform(String)
  .refine((value) => !value.includes('\0'), 'must not contain a null character');

const commandSchema = z.string().min(1).optional();

const appFieldsSchema = z.strictObject({
  run: commandSchema.describe(
    "The command that runs the app in the foreground. systemd supervises it, under the app's own user.",
  ),
  dir: localPath()
    .regex(/^\//, 'must be an absolute path')
    .optional()
    .describe(
      "The directory of an app that you run yourself. It contains `releases/VERSION` for each release, `current` (a link to the active release) and `shared`. It must be owned by the agent's user.",
    ),
  image: z
    .string()
    .regex(/^[a-z0-9][a-z0-9._:/-]*$/, 'must be the name of an image')
    .refine((name) => !/:[^/]*$/.test(name), 'must not have a tag: the version is the tag')
    .optional()
    .describe(
      'The container image of the app, without a tag. The deployed version is used as the tag.',
    ),
  build: commandSchema.describe(
    'A command that runs once per release on each node, in the release directory, while the previous release is still serving. Not supported for apps with `image`.',
  ),
  migrate: commandSchema.describe(
    "A command that runs once per new version, on one node, before any node switches to it. With `image`, it replaces the entrypoint of a one-off container, which gets the app's variables, volumes and `docker_options`, except published ports, labels, fixed addresses and network aliases. The image needs `/bin/sh` only if the command uses shell syntax.",
  ),
  env: z
    .record(variableNameSchema, variableValueSchema)
    .default({})
    .describe(
      'Environment variables for the app and its commands, such as `{ PORT: 8000 }`. In a container, these variables never appear on a command line, but `docker inspect` shows them, and `-e` in `docker_options` overrides them. For passwords, use `tserf secret`.',
    ),
  per_node: z
    .array(variableNameSchema)
    .default([])
    .describe(
      'The variables of `env`, and the options, that are meant to differ between nodes, such as `[WORKERS, run]`. `tserf status` warns about other differences.',
    ),
  shared: z
    .array(z.string().transform((path) => path.replace(/(?<=.)\/$/, '')))
    .default([])
    .describe(
      "Directories that persist across releases, such as `[uploads, var/log]`. With `image`, they are absolute paths in the container, and each is a Docker volume. A new volume inherits the image's files and owner at that path, so create the directory in the image if the app does not run as root.",
    ),
  before: commandSchema.describe(
    'A command that runs once per release on each node, after the node is drained and before it switches. Use `migrate` for databases. Only for apps with `dir` or `image`. With `image`, it runs on the host with `DEPLOY_IMAGE` set. In that case it does not receive `env` or secrets, and neither do `after`, `health` and `log`.',
  ),
  after: commandSchema.describe(
    'A command that runs after each switch, including a rollback. With `dir`, it restarts or reloads the app. Only for apps with `dir` or `image`.',
  ),
  links: z
    .array(z.string().min(1))
    .default([])
    .describe(
      'Files and directories outside a release that its symbolic links may point to, such as `[/etc/shop.conf]`. A relative path is resolved against `dir`. Only for apps with `dir`.',
    ),
  docker_options: commandSchema.describe(
    'Options for `docker run`, such as `-p 80:8080`, split and expanded as in a shell. The container is named after the app, and runs with `--restart unless-stopped` unless you set another policy. Only for apps with `image`.',
  ),
  command: commandSchema.describe(
    'The arguments that follow the image in `docker run`. Only for apps with `image`.',
  ),
  ...serviceShape,
  drain: serviceShape.drain.describe(
    'Removes the app from load balancers before a change, and waits this long for in-flight requests to finish, or until HAProxy has none left. Default: `5s`, or no drain for apps with `dir`.',
  ),
  log: serviceShape.log.describe(
    'A command that prints the recent output of the app. It is shown when a release does not become healthy. Only for apps with `dir` or `image`.',
  ),
  keep: z
    .int()
    .min(2)
    .default(5)
    .describe(
      'The number of releases to keep, not counting failed ones. The current and the previous release are always kept.',
    ),
});

export type AppOptions = Readonly<z.output<typeof appFieldsSchema>>;

const kindKeys = ['run', 'dir', 'image'] as const;

/** Options that apply only to some kinds of app, mapped to the keys that select those kinds. */
const kindsWith: Partial<Record<keyof AppOptions, readonly (typeof kindKeys)[number][]>> = {
  build: ['run', 'dir'],
  before: ['dir', 'image'],
  after: ['dir', 'image'],
  log: ['dir', 'image'],
  links: ['dir'],
  docker_options: ['image'],
  command: ['image'],
};

const appSchema = appFieldsSchema.superRefine((app, context) => {
  for (const problem of appProblems(app)) context.addIssue({ code: 'custom', ...problem });
});

function* appProblems(app: AppOptions): Generator<{ path: PropertyKey[]; message: string }> {
  const [kind, second] = kindKeys.filter((key) => app[key] !== undefined);
  if (kind === undefined || second !== undefined) {
    const hint = app.run && app.image ? " (Docker's options belong in 'docker_options')" : '';
    const message = `needs exactly one of 'run' (tserf runs the app), 'dir' (your hooks run it) and 'image' (it runs in a container)${hint}`;
    yield { path: [], message };
    return;
  }
  for (const [key, kinds] of Object.entries(kindsWith)) {
    const value = app[key as keyof AppOptions];
    const isSet = Array.isArray(value) ? value.length > 0 : value !== undefined;
    if (isSet && !kinds.includes(kind))
      yield { path: [key], message: `is only for apps with '${kinds.join("' or '")}'` };
  }
  for (const [index, path] of app.shared.entries()) {
    const message = sharedProblem(path, app.shared.toSpliced(index, 1), kind === 'image');
    if (message !== undefined) yield { path: ['shared', index], message };
  }
}

function sharedProblem(
  path: string,
  others: readonly string[],
  isInContainer: boolean,
): string | undefined {
  const names = (isInContainer ? path.slice(1) : path).split('/');
  const isPlain = names.every((name) => /^(?!\.\.?$)[^\p{Cc}]+$/u.test(name));
  if (isInContainer && !(isPlain && path.startsWith('/')))
    return 'must be the absolute path of a directory in the container, such as /data';
  if (!isPlain) return 'must be the path of a directory in the release, such as uploads';
  return isShared(path, others) ? 'is already shared by another entry' : undefined;
}

/** An agent with no apps can still coordinate deploys. */
export const optionsSchema = z
  .strictObject({
    limits: z
      .strictObject({
        max_mib: z
          .int()
          .positive()
          .default(4_096)
          .describe('The maximum total size of the files of a release, in MiB.'),
        max_files: z
          .int()
          .positive()
          .default(250_000)
          .describe('The maximum number of files, directories and links in a release.'),
      })
      .prefault({})
      .describe(
        'Size limits for the releases of all apps. A release must also fit the limits of the agent that coordinates the deploy.',
      ),
    apps: z
      .record(appNameSchema, appSchema)
      .default({})
      .describe(
        'The apps that may be deployed to this node, by name. Each needs exactly one of `run`, `dir` and `image`. An agent with no apps can only coordinate deploys.',
      ),
  })
  .refine(
    ({ apps }) => {
      const dirs = Object.values(apps).flatMap(({ dir }) =>
        dir === undefined ? [] : resolve(dir),
      );
      return new Set(dirs).size === dirs.length;
    },
    { path: ['apps'], error: 'each app needs its own directory' },
  )
  .superRefine(({ apps }, context) => {
    const message =
      "an app with 'run' runs as its own system user, so the app name must be up to 21 lowercase letters, digits and dashes, starting with a letter";
    for (const [name, { run }] of Object.entries(apps))
      if (run !== undefined && !supervisedNamePattern.test(name))
        context.addIssue({ code: 'custom', path: ['apps', name], message });
  });
