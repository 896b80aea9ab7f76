import { join } from 'node:path';
import { runJob, type z } from '@tserf/agent/plugin';
import {
  type Content,
  defineRolloutPlugin,
  type ProposedUpdate,
  type Resource,
  type RolloutContext,
  type Rollouts,
  versionSha256,
} from '@tserf/rollout';
import { ContainerResource } from './container-resource.js';
import { checkArchiveStart, download } from './download.js';
import { appNameSchema, nameSchema, optionsSchema } from './options.js';
import { kind, paramsSchema } from './protocol.js';
import { ReleaseResource, type Unpack } from './release-resource.js';
import type { unpack } from './unpack.js';

/** Installs releases of apps on this node, and coordinates the deploys that `tserf deploy` starts on this agent. */
export default defineRolloutPlugin({
  kind,
  // A release is activated by renaming a symbolic link, and keeps the file modes of its archive.
  platforms: ['!win32'],
  options: optionsSchema,
  files: { limitBytes: 4 * 1_024 ** 3, checkStart: checkArchiveStart },
  setup(context, rollouts) {
    let apps = appsOf(context);
    return {
      resource: (name) => apps.get(name) ?? `this node has no app ${name} in its option 'apps'`,
      resourceNames: () => [...apps.keys()],
      admit({ resource, version, params }) {
        const [issue] =
          updateSchema.safeParse({ ...params, app: resource, version }).error?.issues ?? [];
        if (issue !== undefined) throw new Error(`${issue.path.join('.')} ${issue.message}`);
      },
      resolveContent: (update) =>
        resolveContent(update, apps.get(update.resource), rollouts, context.signal),
      async keptFiles() {
        const withArchives = [...apps.values()].filter((app) => app instanceof ReleaseResource);
        const releases = await Promise.all(withArchives.map((app) => app.releases()));
        return releases.flat().flatMap((release) => versionSha256(release) ?? []);
      },
      reconfigure() {
        apps = appsOf(context);
      },
    };
  },
});

const updateSchema = paramsSchema.extend({ app: appNameSchema, version: nameSchema });

/** Runs in another thread, because archives are large. */
const unpackModule = new URL('./unpack.js', import.meta.url);

/** The apps that may be deployed to this node, by name. */
function appsOf(
  context: RolloutContext<z.output<typeof optionsSchema>>,
): ReadonlyMap<string, Resource> {
  const unpackInThread: Unpack = async (archive, dir, { links, signal }) => {
    const input = { archive, dir, links, limits: context.options.unpack };
    await runJob<typeof unpack>(unpackModule, 'unpack', input, { signal });
  };
  const apps = new Map<string, Resource>();
  for (const [name, { dir, image, ...app }] of Object.entries(context.options.apps)) {
    const imageList = join(context.dir, `images-${name}.json`);
    if (dir !== undefined)
      apps.set(name, new ReleaseResource(name, { ...app, dir }, unpackInThread));
    else if (image !== undefined)
      apps.set(name, new ContainerResource(name, { ...app, image }, imageList));
  }
  return apps;
}

/** A release is an uploaded archive, a download, an image, or a version that some node has kept. */
async function resolveContent(
  { resource, version, content, params, sha256 }: ProposedUpdate,
  app: Resource | undefined,
  rollouts: Rollouts,
  signal: AbortSignal,
): Promise<Content> {
  const { file } = content;
  if (file !== undefined) return { file };
  const { url } = paramsSchema.parse(params);
  if (url !== undefined) return { file: await download(url, rollouts.files, signal) };
  const found =
    app instanceof ContainerResource
      ? await app.resolve(version, signal)
      : await rollouts.find(resource, version);
  if (found !== undefined) {
    // The checksum of an image is its digest.
    const isImage = versionSha256({ version, content: found }) === undefined;
    return isImage && sha256 !== undefined ? { digest: `sha256:${sha256}` } : found;
  }
  const known = (await rollouts.status()).map((each) => each.resource);
  if (known.includes(resource))
    throw new Error(`no node has kept ${resource} ${version}: send it with -artifact`);
  throw new Error(`no node has an app '${resource}' (there are: ${known.join(', ') || 'none'})`);
}
