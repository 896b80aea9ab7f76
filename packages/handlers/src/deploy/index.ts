import { join } from 'node:path';
import { z } from '@tserf/agent/plugin';
import {
  type Content,
  defineRolloutPlugin,
  manifestOf,
  type ProposedUpdate,
  type Resource,
  type RolloutContext,
  type Rollouts,
} from '@tserf/rollout';
import { ContainerResource } from './container-resource.js';
import { appNameSchema, nameSchema, optionsSchema } from './options.js';
import { kind } from './protocol.js';
import { ReleaseResource } from './release-resource.js';

/** Installs releases of apps on this node, and coordinates the deploys that `tserf deploy` starts on this agent. */
export default defineRolloutPlugin({
  kind,
  // A release is activated by renaming a symbolic link, and keeps the modes of its files.
  platforms: ['!win32'],
  options: optionsSchema,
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
        const withFiles = [...apps.values()].filter((app) => app instanceof ReleaseResource);
        const releases = await Promise.all(withFiles.map((app) => app.releases()));
        return releases.flat().flatMap((release) => manifestOf(release) ?? []);
      },
      reconfigure() {
        apps = appsOf(context);
      },
    };
  },
});

const updateSchema = z.object({ app: appNameSchema, version: nameSchema });

/** The apps that may be deployed to this node, by name. */
function appsOf(
  context: RolloutContext<z.output<typeof optionsSchema>>,
): ReadonlyMap<string, Resource> {
  const apps = new Map<string, Resource>();
  for (const [name, { dir, image, ...app }] of Object.entries(context.options.apps)) {
    const imageList = join(context.dir, `images-${name}.json`);
    if (dir !== undefined) apps.set(name, new ReleaseResource(name, { ...app, dir }, context.log));
    else if (image !== undefined)
      apps.set(name, new ContainerResource(name, { ...app, image }, imageList));
  }
  return apps;
}

/** A release is a set of uploaded files, an image, or a version that some node has kept. */
async function resolveContent(
  { resource, version, content }: ProposedUpdate,
  app: Resource | undefined,
  rollouts: Rollouts,
  signal: AbortSignal,
): Promise<Content> {
  if (Object.keys(content).length > 0) return content;
  const found =
    app instanceof ContainerResource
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
