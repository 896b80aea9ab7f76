import { joinHostPort, readMetadata, splitHostPort } from '@tserf/core/internal';
import { ConfigError } from '../../config/config-error.js';
import type { SettingPath } from '../../config/setting.js';
import { reasonWithRemedy } from '../../discovery/providers/tools.js';
import type { Settings, SettingsLayer } from './agent-config.js';

/**
 * Resolves the `ec2.…` settings from instance metadata into `node_name`, `advertise` and `tags`.
 * Resolves to `undefined` if none is set.
 *
 * @throws {ConfigError}
 */
export async function instanceLayer(settings: Settings): Promise<SettingsLayer | undefined> {
  const { 'ec2.node_name': name, 'ec2.advertise': address, 'ec2.tags': tags = {} } = settings;
  const tagEntries = Object.entries(tags);
  if (!name && !address && tagEntries.length === 0) return undefined;

  const read = async (path: SettingPath, metadataPath: string): Promise<string> => {
    try {
      return await readMetadata(metadataPath);
    } catch (cause) {
      const message = `'${path.join('.')}': ${reasonWithRemedy(cause)}`;
      throw new ConfigError('BAD_VALUE', message, { path, cause });
    }
  };
  const paths = new Map<string, string>([
    ...(name ? [['node_name', name] as const] : []),
    ...(address ? [['advertise', address] as const] : []),
    ...tagEntries.map(([tag, path]) => [`tags.${tag}`, path] as const),
  ]);
  const instance: Settings = {
    ...(name && { node_name: await read(['ec2.node_name'], name) }),
    ...(address && {
      advertise: joinHostPort(await read(['ec2.advertise'], address), portOf(settings.bind)),
    }),
    tags: Object.fromEntries(
      await Promise.all(
        tagEntries.map(async ([tag, path]) => [tag, await read(['ec2.tags', tag], path)]),
      ),
    ),
  };
  return {
    settings: instance,
    origin: (path) => ({ type: 'instance', path: paths.get(path.join('.')) ?? '' }),
  };
}

/** Returns the port to advertise. Members usually reach this node on its bind port. */
function portOf(bind: string | undefined): string {
  try {
    return splitHostPort(bind ?? '').port;
  } catch {
    return '7946';
  }
}
