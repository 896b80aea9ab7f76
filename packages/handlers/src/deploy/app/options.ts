import { resolve } from 'node:path';
import { serviceLimit } from '@tserf/agent/experimental';
import { duration, z } from '@tserf/agent/plugin';
import { serviceShape } from '@tserf/rollout';
import { absolutePath } from '../../shared/absolute-path.js';
import { healthPathOf, healthSchema } from './health-path.js';
import { checkSchedules, jobCronPattern, jobLimit } from './job-schedules.js';
import { appNameSchema, processNameSchema, webProcess } from './names.js';
import { readersSchema } from './readers.js';
import { isWithin } from './shared-dirs.js';
import { referenceProblem } from './variables.js';
import { defaultDiscard, discardPatternSchema } from './written-files.js';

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

const scriptSchema = z
  .string()
  .min(1)
  .refine((text) => !text.includes('\0'), 'must not contain a null character');

const commandSchema = scriptSchema.optional();

/** Each process is a systemd unit and a service of the node, and each job has a schedule. */
const limits = { processes: 16, jobs: jobLimit };

/** The node's shutdown waits for its apps. */
const stopLimitMs = 600_000;

const runSchema = z
  .preprocess(
    (run) => (typeof run === 'string' ? { [webProcess]: run } : run),
    z
      .record(processNameSchema, scriptSchema, {
        error: ({ code }) =>
          code === 'invalid_type' ? 'must be a command, or commands by name' : undefined,
      })
      .refine(
        (run) => Object.keys(run).length <= limits.processes,
        `must have at most ${limits.processes} processes`,
      ),
  )
  // The JSON Schema generator cannot tell that a string is accepted.
  .meta({ type: ['string', 'object'] });

const jobSchema = z.strictObject({
  cron: z
    .string()
    .max(200)
    .regex(
      jobCronPattern,
      'must have five fields, such as "30 3 * * mon-fri", or be a name such as "@daily"',
    )
    .describe('When the job runs, such as `0 3 * * *`.'),
  timezone: z
    .string()
    .max(100)
    .default('UTC')
    .describe('The time zone of `cron`, such as `Europe/Berlin`.'),
  run: scriptSchema.describe('The command.'),
  timeout: duration('1h').describe('The job is stopped, and has failed, if it takes longer.'),
});

export type Job = Readonly<z.output<typeof jobSchema>>;

const portSchema = z.int().min(1).max(65_535).optional();

const pathsSchema = z
  .array(z.string().transform((path) => path.replace(/^\.\/(?=[^/])|(?<=.)\/$/g, '')))
  .max(100);

const installSchema = z.strictObject(
  {
    run: scriptSchema.describe('The command, such as `npm ci`.'),
    inputs: pathsSchema.describe(
      'The files and directories that the command reads, such as `[package.json, package-lock.json]`. It sees no others.',
    ),
  },
  {
    error: ({ code }) =>
      code === 'invalid_type'
        ? "must have 'run' and 'inputs', as in { run: npm ci, inputs: [package.json, package-lock.json] }"
        : undefined,
  },
);

export type Install = Readonly<z.output<typeof installSchema>>;

const appFieldsSchema = z.strictObject({
  run: runSchema
    .optional()
    .describe(
      "The command that runs the app in the foreground, or several by name, such as `{ web: …, worker: … }`. A single command is named `web`. systemd supervises each process, under the app's own user.",
    ),
  processes: z
    .array(processNameSchema)
    .min(1)
    .optional()
    .describe(
      'The processes of `run` that this node runs, such as `[worker]`. By default, it runs all.',
    ),
  port: portSchema.describe(
    'The port on which the app serves. The node publishes it for load balancers and DNS, and passes it on as `PORT`: to the app, or with `image`, to `docker_options`. tserf assigns one by default if it runs the app, or if `docker_options` uses `$PORT`.',
  ),
  spare_port: portSchema.describe(
    'A second port, on which a new release starts beside the running one. The two ports then swap roles. If you set `port` without it, the app stays on that port, and each change restarts it.',
  ),
  overlap: z
    .boolean()
    .default(true)
    .describe(
      "Whether a new release may start beside the running one, so that a change loses no request. It takes a load balancer that follows the app's port. Turn it off for an app that cannot run twice.",
    ),
  stop_timeout: duration()
    .refine((timeoutMs) => timeoutMs <= stopLimitMs, 'must be at most 10m')
    .prefault('30s')
    .describe(
      'How long a process may take to exit after SIGTERM, before it is killed. Only for apps that tserf runs.',
    ),
  jobs: z
    .record(processNameSchema, jobSchema)
    .refine(
      (jobs) => Object.keys(jobs).length <= limits.jobs,
      `must have at most ${limits.jobs} jobs`,
    )
    .default({})
    .describe(
      "Commands that run on a schedule, by name, on one of the app's nodes. Only for apps that tserf runs.",
    ),
  dir: absolutePath
    .optional()
    .describe(
      "The directory of an app that you run yourself. It contains `releases/VERSION` for each release, `current` (a link to the active release) and `shared`. It must be owned by the agent's user.",
    ),
  image: z
    .string()
    .regex(/^[a-z0-9][a-z0-9._:/-]*$/, 'must be the name of an image')
    .refine(
      (name) => !name.split('/').includes(''),
      'must be a name such as ghcr.io/acme/shop, not a URL',
    )
    .refine((name) => !/:[^/]*$/.test(name), 'must not have a tag: the version is the tag')
    .optional()
    .describe(
      'The container image of the app, without a tag. The deployed version is used as the tag.',
    ),
  install: installSchema
    .optional()
    .describe(
      'Installs dependencies before `build`. Releases share the result, read-only, until the command, its inputs or `env` change. Only for apps that tserf runs.',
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
      'Environment variables for the app and its commands, such as `{ CURRENCY: EUR }`. In a container, these variables never appear on a command line, but `docker inspect` shows them, and `-e` in `docker_options` overrides them. For passwords, use `tserf secret`.',
    ),
  shared: pathsSchema
    .default([])
    .describe(
      "Directories that persist across releases, such as `[uploads, var/log]`. With `image`, they are absolute paths in the container, and each is a Docker volume. A new volume inherits the image's files and owner at that path, so create the directory in the image if the app does not run as root.",
    ),
  writable: pathsSchema
    .default([])
    .describe(
      'Directories that the running app may write to, but that belong to one release, such as `[tmp, bootstrap/cache]`. Only for apps that tserf runs.',
    ),
  assets: pathsSchema
    .default([])
    .describe(
      "Directories of files with hashed names, such as `[public/assets]`. The previous release's files stay available in them, for pages that are still open. Only for apps that tserf runs.",
    ),
  discard: z
    .array(discardPatternSchema)
    .max(100)
    .default(defaultDiscard)
    .describe(
      'What may be deleted with a release although the app has written it, as names such as `*.log` or paths such as `/var/cache`. Its other files are moved aside. The list replaces the default, which covers caches, logs and dependencies. Not for apps with `image`.',
    ),
  readable_by: readersSchema
    .optional()
    .describe(
      "Who can read the releases: only the `app` and the agent, also a group such as `www-data`, or `everyone`. By default, it is `app` once the app has had secrets. With `dir`, the agent's user must be in the group. Not for apps with `image`.",
    ),
  before: commandSchema.describe(
    'A command that runs on each node after it is drained and before it switches to another release, even a kept one, but not when a failed change is undone. If it fails, the node keeps its release. Use `migrate` for databases. Only for apps with `dir` or `image`. With `image`, it runs on the host with `DEPLOY_IMAGE` set. In that case it does not receive `env` or secrets, and neither do `after`, `health` and `log`.',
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
    'Options for `docker run`, such as `-p $PORT:8080`, split and expanded as in a shell. The container is named after the app, and runs with `--restart unless-stopped` unless you set another policy. Only for apps with `image`.',
  ),
  command: commandSchema.describe(
    'The arguments that follow the image in `docker run`. Only for apps with `image`.',
  ),
  ...serviceShape,
  health: healthSchema.describe(
    "The health check, or just a path on the app's port, such as `/up`. It is retried after a change until it passes, and keeps running between rollouts.",
  ),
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

/** The options that apply to one release on this node. See `resolveOptions`. */
export type AppOptions = Readonly<z.output<typeof appFieldsSchema>>;

/** The options that a node's entry or a release's definition sets. */
export type Layer = Partial<AppOptions>;

export const defaultOptions: AppOptions = appFieldsSchema.parse({});

/** The options without their defaults, which would override the other layer. */
export const layerShape = Object.fromEntries(
  Object.entries(appFieldsSchema.shape).map(([key, field]) => [key, withoutDefault(field)]),
) as { [Key in keyof AppOptions]-?: z.ZodExactOptional<z.ZodType<NonNullable<AppOptions[Key]>>> };

function withoutDefault(field: z.ZodType): z.ZodType {
  if (!(field instanceof z.ZodDefault || field instanceof z.ZodPrefault)) return field;
  const { defaultValue } = field.def;
  const note = typeof defaultValue === 'object' ? '' : ` Default: \`${defaultValue}\`.`;
  return z.optional(field.unwrap()).describe(`${field.description}${note}`);
}

type Kind = 'run' | 'dir' | 'image';

/** tserf runs an app itself unless the node's entry says otherwise. */
export function kindOf({ dir, image }: Layer): Kind {
  if (dir !== undefined) return 'dir';
  return image === undefined ? 'run' : 'image';
}

/** Whether an app serves on whichever port tserf gives it. */
export function takesPort(entry: Layer): boolean {
  return kindOf(entry) === 'run' || /\$\{?PORT\b/.test(entry.docker_options ?? '');
}

/** Options that apply only to some kinds of app. */
const kindsWith: Partial<Record<keyof AppOptions, readonly Kind[]>> = {
  processes: ['run'],
  spare_port: ['run', 'image'],
  overlap: ['run', 'image'],
  stop_timeout: ['run'],
  jobs: ['run'],
  writable: ['run'],
  assets: ['run'],
  install: ['run'],
  build: ['run', 'dir'],
  discard: ['run', 'dir'],
  readable_by: ['run', 'dir'],
  before: ['dir', 'image'],
  after: ['dir', 'image'],
  log: ['dir', 'image'],
  links: ['dir'],
  docker_options: ['image'],
  command: ['image'],
};

const entrySchema = z.strictObject(layerShape).superRefine((entry, context) => {
  for (const problem of layerProblems(entry)) context.addIssue({ code: 'custom', ...problem });
  checkSchedules(entry, context);
});

export interface OptionProblem {
  readonly path: (string | number)[];
  readonly message: string;
}

/** Finds options that contradict each other, in one layer or in both together. */
export function* layerProblems(app: Layer): Generator<OptionProblem> {
  if ([app.run, app.dir, app.image].filter(Boolean).length > 1) {
    const hint = app.run && app.image ? " (Docker's options belong in 'docker_options')" : '';
    const message = `can have only one of 'run' (tserf runs the app), 'dir' (your hooks run it) and 'image' (it runs in a container)${hint}`;
    yield { path: [], message };
    return;
  }
  const kind = kindOf(app);
  for (const [key, kinds] of Object.entries(kindsWith))
    if (app[key as keyof AppOptions] !== undefined && !kinds.includes(kind))
      yield { path: [key], message: `is only for apps with '${kinds.join("' or '")}'` };
  if (app.env?.['PORT'] !== undefined && (kind === 'run' || (kind === 'dir' && app.port)))
    yield {
      path: ['env', 'PORT'],
      message: "is set by tserf: to choose it, set 'port' in the node's entry",
    };
  for (const name of Object.keys(app.env ?? {})) {
    const message = referenceProblem(name, app.env ?? {});
    if (message !== undefined) yield { path: ['env', name], message };
  }
  if (!takesPort(app) && app.port === undefined && healthPathOf(app.health) !== undefined)
    yield {
      path: ['health'],
      message: "is a path, which needs 'port' (to run a program, write { command: … })",
    };
  if (app.spare_port !== undefined && (app.port ?? app.spare_port) === app.spare_port)
    yield { path: ['spare_port'], message: "needs 'port', with another number" };
  if (app.spare_port !== undefined && kind === 'image' && !takesPort(app))
    yield { path: ['spare_port'], message: "needs $PORT in 'docker_options', as in -p $PORT:8080" };
  for (const name of Object.keys(app.jobs ?? {}))
    if (Object.hasOwn(app.run ?? {}, name))
      yield { path: ['jobs', name], message: 'is also the name of a process' };
  for (const [index, input] of app.install?.inputs.entries() ?? [])
    if (!isPlainPath(input))
      yield {
        path: ['install', 'inputs', index],
        message: 'must be a path in the release, such as requirements.txt',
      };
  yield* dirProblems(app);
}

function* dirProblems(app: Layer): Generator<OptionProblem> {
  const dirs = (['shared', 'writable', 'assets'] as const).flatMap((key) =>
    (app[key] ?? []).map((dir, index) => ({ key, dir, path: [key, index] })),
  );
  for (const entry of dirs) {
    const { key, dir, path } = entry;
    // Data and assets may lie inside a writable directory, as in storage/app and .next/static.
    const outer = dirs.find(
      (other) =>
        other !== entry &&
        (other.key === 'writable' && key !== 'writable'
          ? other.dir === dir
          : isWithin(dir, [other.dir])),
    );
    const message =
      pathProblem(dir, kindOf(app) === 'image') ??
      (outer && `is already covered by ${outer.dir} in '${outer.key}'`);
    if (message !== undefined) yield { path, message };
  }
}

function pathProblem(path: string, isInContainer: boolean): string | undefined {
  const isPlain = isPlainPath(isInContainer ? path.slice(1) : path);
  if (isInContainer && !(isPlain && path.startsWith('/')))
    return 'must be the absolute path of a directory in the container, such as /data';
  return isPlain ? undefined : 'must be the path of a directory in the release, such as uploads';
}

function isPlainPath(path: string): boolean {
  return path.split('/').every((name) => /^(?!\.\.?$)[^\p{Cc}]+$/u.test(name));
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
      .record(appNameSchema, entrySchema)
      .refine(
        (apps) => Object.keys(apps).length <= serviceLimit,
        `must have at most ${serviceLimit} apps`,
      )
      .default({})
      .describe(
        'The apps that may be deployed to this node, by name. Unless an app has `dir` or `image`, tserf runs it as its `tserf.yaml` says, so `shop: {}` is enough. Options that are set here override that file. An agent with no apps can only coordinate deploys.',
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
    const owners = new Map<number, string>();
    for (const [name, entry] of Object.entries(apps))
      for (const key of ['port', 'spare_port'] as const) {
        const port = entry[key];
        if (port === undefined) continue;
        const owner = owners.get(port) ?? name;
        owners.set(port, owner);
        if (owner === name) continue;
        const message = `is already the port of ${owner}`;
        context.addIssue({ code: 'custom', path: ['apps', name, key], message });
      }
  })
  .superRefine(({ apps }, context) => {
    const message =
      'an app that tserf runs has its own system user, so the app name must be up to 21 lowercase letters, digits and dashes, starting with a letter';
    for (const [name, entry] of Object.entries(apps))
      if (kindOf(entry) === 'run' && !supervisedNamePattern.test(name))
        context.addIssue({ code: 'custom', path: ['apps', name], message });
  })
  .superRefine(({ apps }, context) => {
    for (const [app, entry] of Object.entries(apps))
      for (const name of Object.keys(apps))
        if (kindOf(entry) === 'run' && name.startsWith(`${app}.`))
          context.addIssue({
            code: 'custom',
            path: ['apps', name],
            message: `is reserved for the processes of ${app}`,
          });
  });
