import { join } from 'node:path';
import { defineHandler, freeBytes, type HandlerDefinition, type z } from '@tserf/agent/plugin';
import type { Resource, Version } from '@tserf/rollout';
import { onCommand, RolloutPlugin, versionSha256 } from '@tserf/rollout';
import { Artifacts } from './artifacts.js';
import { ContainerResource } from './container-resource.js';
import { optionsSchema } from './options.js';
import { commandSchema } from './protocol.js';
import { ReleaseResource } from './release-resource.js';

export type { DeployCommand } from './protocol.js';

const queryName = '_serf_tserf_deploy';

type SpecCommand = Extract<z.output<typeof commandSchema>, { type: 'spec' }>;

/**
 * Installs releases of apps on this node when another node specs it, and coordinates the deploys that `tserf deploy` starts on this agent.
 */
const handler: HandlerDefinition<typeof optionsSchema> = defineHandler({
  name: 'deploy',
  privileged: true,
  takesSignedCommands: { unless: 'unsigned' },
  reads: ['status', 'history'],
  options: optionsSchema,
  on: ['member-join', `query:${queryName}`, `query:${queryName}-file`],
  async setup(context) {
    const { dir, signal } = context;
    const plugin = await RolloutPlugin.open(context, {
      name: 'deploy',
      queryName,
      files: { dir: 'archives', limitBytes: 4 * 1_024 ** 3 },
      resources: () => [...apps.keys()],
      resource: (name) => apps.get(name) ?? `this node has no app ${name} in its option 'apps'`,
    });
    const artifacts = new Artifacts({
      files: plugin.files,
      limits: () => context.options.unpack,
      async needed() {
        const withArchives = [...apps.values()].filter((app) => app instanceof ReleaseResource);
        const kept = (await Promise.all(withArchives.map((app) => app.releases()))).flat();
        return [...plugin.neededFiles, ...kept.flatMap((release) => versionSha256(release) ?? [])];
      },
    });
    let apps = appResources(context.options, artifacts, dir);
    plugin.engine.start();

    async function contentOf({
      resource,
      version,
      artifact,
      sha256,
    }: SpecCommand): Promise<Version['content']> {
      if (artifact !== undefined)
        return { file: await artifacts.take(artifact, { sha256, signal }) };
      const own = apps.get(resource);
      const content =
        own instanceof ContainerResource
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
        apps = appResources(options, artifacts, dir);
        plugin.engine.configured();
      },
      onMembers: () => plugin.engine.membersJoined(),
      onQuery: (query) => plugin.answer(query),
      onRequest: onCommand(commandSchema, async (command, content) => {
        if (command.type === 'spec')
          return plugin.spec(command, () => contentOf(command), command.sha256 === undefined);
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
function appResources(
  { apps }: z.output<typeof optionsSchema>,
  artifacts: Artifacts,
  dir: string,
): ReadonlyMap<string, Resource> {
  const resources = new Map<string, Resource>();
  for (const [name, { dir: own, image, ...app }] of Object.entries(apps))
    if (own !== undefined)
      resources.set(name, new ReleaseResource(name, { ...app, dir: own }, artifacts));
    else if (image !== undefined)
      resources.set(
        name,
        new ContainerResource(name, { ...app, image }, join(dir, `images-${name}.json`)),
      );
  return resources;
}
