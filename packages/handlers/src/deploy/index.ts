import { z } from '@tserf/agent/plugin';
import {
  type Content,
  defineRolloutPlugin,
  manifestOf,
  type ProposedUpdate,
  type RolloutContext,
  type Rollouts,
} from '@tserf/rollout';
import type { App, AppSecrets } from './app/app.js';
import { appNameSchema, nameSchema, optionsSchema } from './app/options.js';
import { reviewApps } from './app/review.js';
import { ContainerApp } from './container/container-app.js';
import { HooksApp } from './hooks/hooks-app.js';
import { kind } from './protocol.js';
import { SupervisedApp } from './supervised/supervised-app.js';

/** Installs releases of apps on this node, and coordinates the deploys that `tserf deploy` starts on this agent. */
export default defineRolloutPlugin({
  kind,
  // A release is activated by renaming a symbolic link, and keeps the modes of its files.
  platforms: ['!win32'],
  options: optionsSchema,
  review: ({ apps }, place) => reviewApps(apps, place),
  files: ({ limits }) => ({
    maxEntries: limits.max_files,
    maxBytes: limits.max_mib * 1_024 ** 2,
    hint: "see the option 'limits' of the deploy plugin",
  }),
  setup(context, rollouts) {
    let apps = appsOf(context);
    return {
      resource: (name) => apps.get(name) ?? `this node has no app ${name} in its option 'apps'`,
      resourceNames: () => [...apps.keys()],
      // As docs/service.md sets it up, this app is the agent itself.
      isSensitive: ({ resource }) => resource === 'tserf',
      admit({ resource, version }) {
        const [issue] = updateSchema.safeParse({ app: resource, version }).error?.issues ?? [];
        if (issue !== undefined) throw new Error(`${issue.path.join('.')} ${issue.message}`);
      },
      resolveContent: (update) =>
        resolveContent(update, apps.get(update.resource), rollouts, context.signal),
      async keptManifests() {
        const releases = await Promise.all([...apps.values()].map((app) => app.releases()));
        return releases.flat().flatMap((release) => manifestOf(release) ?? []);
      },
      reconfigure() {
        apps = appsOf(context);
      },
    };
  },
});

const updateSchema = z.object({ app: appNameSchema, version: nameSchema });

type LocalApp = App | ContainerApp;

const noSecrets: AppSecrets = {
  missing: async () => undefined,
  values: async () => ({}),
  wasMissed: async () => false,
  markApplied: async () => {},
};

/** The apps that may be deployed to this node, by name. */
function appsOf({
  options,
  dir: stateDir,
  log,
}: RolloutContext<z.output<typeof optionsSchema>>): ReadonlyMap<string, LocalApp> {
  const apps = new Map<string, LocalApp>();
  for (const [name, app] of Object.entries(options.apps)) {
    const context = { name, stateDir, log, secrets: noSecrets };
    const { run, dir, image } = app;
    if (run !== undefined) apps.set(name, new SupervisedApp(context, { ...app, run }));
    else if (dir !== undefined) apps.set(name, new HooksApp(context, { ...app, dir }));
    else if (image !== undefined) apps.set(name, new ContainerApp(context, { ...app, image }));
  }
  return apps;
}

/** A release is a set of uploaded files, an image, or a version that some node has kept. */
async function resolveContent(
  { resource, version, content }: ProposedUpdate,
  app: LocalApp | undefined,
  rollouts: Rollouts,
  signal: AbortSignal,
): Promise<Content> {
  if (Object.keys(content).length > 0) return content;
  const found =
    app instanceof ContainerApp
      ? await app.resolve(version, signal)
      : await rollouts.find(resource, version);
  if (found !== undefined) return found;
  const known = (await rollouts.status()).map((each) => each.resource);
  if (known.includes(resource))
    throw new Error(
      `no node has kept ${resource} ${version}: name its directory, archive or URL (write a directory with a slash, as in ./build)`,
    );
  throw new Error(`no node has an app '${resource}' (there are: ${known.join(', ') || 'none'})`);
}
