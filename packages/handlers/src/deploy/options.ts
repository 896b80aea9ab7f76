import { resolve } from 'node:path';
import { serviceNamePattern, z } from '@tserf/agent/plugin';
import { serviceShape } from '@tserf/rollout';

/** Names of apps and versions are names of directories, too. */
export const nameSchema = z
  .string()
  .regex(
    /^[A-Za-z0-9][A-Za-z0-9._+-]{0,63}$/,
    'must have 1 to 64 letters, digits, dots, dashes, plus signs or underscores, and begin with a letter or digit',
  );

/** `tserf deploy` would take an app with one of these names for its subcommand. */
export const subcommands = ['cancel', 'forget', 'promote', 'rollback', 'status', 'unlock'];

/** An app is a service, so its name appears in the tags `down` and `drain`. */
export const appNameSchema = z
  .string()
  .refine(
    (name) => serviceNamePattern.test(name) && nameSchema.safeParse(name).success,
    "must have 1 to 64 letters, digits, dots, dashes or underscores, begin with a letter or digit, and be neither 'true' nor 'false'",
  )
  .refine(
    (name) => !subcommands.includes(name),
    'is a subcommand of "tserf deploy": give the app another name',
  );

/** Why a spec cannot have this version. It becomes part of paths and commands. */
export function versionProblem(version: string): string | undefined {
  const { error } = nameSchema.safeParse(version);
  return error && `the version ${error.issues[0]?.message}`;
}

/** Contains `releases/VERSION` for each release, and `current`, a link to the one that runs. */
const dirSchema = z.string().regex(/^\//, 'must be an absolute path');

const settingsSchema = z.strictObject({
  ...serviceShape,
  /** A command that runs once for each release before the app changes to it: in the directory of the release, if it has one. */
  before: z.string().min(1).optional(),
  /** A command that runs after each change, also after a rollback. Without `image`, it (re)starts the app. */
  after: z.string().min(1).optional(),
  /** Files and directories outside of a release to which its links may lead, such as `shared/uploads` in the directory of the app. */
  links: z.array(z.string().min(1)).default([]),
  /** How many releases are kept. The current one and the one before always stay. */
  keep: z.int().min(2).default(5),
});

const appSchema = settingsSchema
  .extend({
    dir: dirSchema.optional(),
    /** The app runs in a container of this image. The version is its tag. */
    image: z
      .string()
      .regex(/^[a-z0-9][a-z0-9._:/-]*$/, 'must be the name of an image')
      .refine((name) => !/:[^/]*$/.test(name), 'must not have a tag: the version is the tag')
      .optional(),
    /** Options of `docker run`, such as `-p 80:8080 -v /srv/shop:/data -e MODE=test`. */
    run: z.string().min(1).optional(),
    /** What follows the image in `docker run`. */
    command: z.string().min(1).optional(),
  })
  .refine(({ dir, image }) => (dir === undefined) !== (image === undefined), {
    error: "needs either 'dir', for releases from files, or 'image', for containers",
  })
  .refine(({ image, run, command }) => image !== undefined || (run ?? command) === undefined, {
    error: "'run' and 'command' need 'image'",
  });

/** An app that is installed from files. */
export type AppOptions = Readonly<z.output<typeof settingsSchema> & { dir: string }>;

export type ContainerOptions = Readonly<z.output<typeof appSchema> & { image: string }>;

/** Without any app, the agent can only start deploys. */
export const optionsSchema = z
  .strictObject({
    /** How large a release may be. */
    limits: z
      .strictObject({
        /** The size of all files together. */
        max_mib: z.int().positive().default(4_096),
        /** The number of files, directories and links. */
        max_files: z.int().positive().default(250_000),
      })
      .prefault({}),
    /** The apps that may be deployed to this node. */
    apps: z.record(appNameSchema, appSchema).default({}),
  })
  .refine(
    ({ apps }) => {
      const dirs = Object.values(apps).flatMap(({ dir }) =>
        dir === undefined ? [] : resolve(dir),
      );
      return new Set(dirs).size === dirs.length;
    },
    { path: ['apps'], error: 'each app needs its own directory' },
  );
