import { join } from 'node:path';
import {
  defineHandler,
  freeBytes,
  type HandlerDefinition,
  servicesQuery,
  type z,
} from '@tserf/agent/plugin';
import type { Item, Version } from '@tserf/rollout';
import { onCommand, RolloutPlugin, versionSha256 } from '@tserf/rollout';
import { Artifacts } from './artifacts.js';
import { ContainerItem } from './container-resource.js';
import { optionsSchema } from './options.js';
import { commandSchema } from './protocol.js';
import { ReleaseItem } from './release-resource.js';

export type { DeployCommand } from './protocol.js';

const queryName = '_serf_tserf_deploy';

type OrderCommand = Extract<z.output<typeof commandSchema>, { type: 'order' }>;

/**
 * Installs releases of apps on this node when another node orders it, and coordinates the deploys that `tserf deploy` starts on this agent.
 */
const handler: HandlerDefinition<typeof optionsSchema> = defineHandler({
  name: 'deploy',
  privileged: true,
  takesSignedCommands: true,
  reads: ['status', 'history'],
  options: optionsSchema,
  on: ['member-join', `query:${queryName}`, `query:${queryName}-file`, `query:${servicesQuery}`],
  async setup(context) {
    const { dir, signal } = context;
    const plugin = await RolloutPlugin.open(context, {
      name: 'deploy',
      queryName,
      files: { folder: 'archives', limitBytes: 4 * 1_024 ** 3 },
      items: () => [...apps.keys()],
      resource: (name) => apps.get(name) ?? `this node has no app ${name} in its option 'apps'`,
    });
    const artifacts = new Artifacts({
      files: plugin.files,
      limits: () => context.options.unpack,
      async needed() {
        const withArchives = [...apps.values()].filter((app) => app instanceof ReleaseItem);
        const kept = (await Promise.all(withArchives.map((app) => app.releases()))).flat();
        return [...plugin.neededFiles, ...kept.flatMap((release) => versionSha256(release) ?? [])];
      },
    });
    let apps = appItems(context.options, artifacts, dir);
    plugin.rollouts.start();

    async function contentOf({
      resource,
      version,
      artifact,
      sha256,
    }: OrderCommand): Promise<Version['content']> {
      if (artifact !== undefined)
        return { file: await artifacts.take(artifact, { sha256, signal }) };
      const own = apps.get(resource);
      const content =
        own instanceof ContainerItem
          ? await own.resolve(version, signal)
          : await plugin.find(resource, version);
      if (content !== undefined) return withChecksum({ version, content }, sha256);
      const known = (await plugin.status()).map((each) => each.resource);
      if (known.includes(resource))
        throw new Error(`no node has kept ${resource} ${version}: send it with -artifact`);
      throw new Error(
        `no node has an app '${resource}' (there are: ${known.join(', ') || 'none'})`,
      );
    }

    return {
      async reconfigure({ options }) {
        apps = appItems(options, artifacts, dir);
        plugin.rollouts.configured();
      },
      onMembers: () => plugin.rollouts.membersJoined(),
      onQuery: (query) => plugin.answer(query),
      onRequest: onCommand(commandSchema, async (command, content) => {
        if (command.type === 'order')
          return plugin.order(command, () => contentOf(command), command.sha256 === undefined);
        if (command.type !== 'upload') return plugin.run(command);
        await artifacts.upload(command.name, command.offset, content);
        return freeBytes(content);
      }),
      stop: () => plugin.stop(),
    };
  },
});
export default handler;

/** @throws {Error} when a kept release has another checksum. That of an image is its digest. */
function withChecksum(found: Version, sha256: string | undefined): Version['content'] {
  const kept = versionSha256(found);
  if (sha256 === undefined || sha256 === kept) return found.content;
  if (kept === undefined) return { digest: `sha256:${sha256}` };
  throw new Error(`${found.version} has the checksum sha256:${kept}, not sha256:${sha256}`);
}

/**
 * The apps that may be deployed to this node, by name.
 *
 * @param dir where the lists of the images of containers are kept
 */
function appItems(
  { apps }: z.output<typeof optionsSchema>,
  artifacts: Artifacts,
  dir: string,
): ReadonlyMap<string, Item> {
  const items = new Map<string, Item>();
  for (const [name, { dir: own, image, ...app }] of Object.entries(apps))
    if (own !== undefined) items.set(name, new ReleaseItem(name, { ...app, dir: own }, artifacts));
    else if (image !== undefined)
      items.set(name, new ContainerItem(name, { ...app, image }, join(dir, `images-${name}.json`)));
  return items;
}
