import { join, parse, resolve, sep } from 'node:path';
import {
  type AgentConfig,
  ConfigError,
  readGivenLayers,
  resolveLayers,
  type SettingsLayer,
} from '@tserf/agent';
import { errorCode, isFilePath } from '@tserf/core/internal';
import { HOST } from './ports.js';
import type { AgentSpec, HandlerSource } from './protocol.js';
import { operatorsPath, TRUST_DOMAIN } from './temp-dir.js';

type Settings = SettingsLayer['settings'];

/**
 * The settings that are taken from a configuration file. Others would make the agents share a name,
 * a port or a file.
 */
const USED_SETTINGS: ReadonlySet<string> = new Set<keyof Settings>([
  'handlers',
  'event_handlers',
  'event_handler_timeout',
  'tags',
  'role',
  'user_event_size_limit',
  'query_size_limit',
  'query_response_size_limit',
  'query_response_stream_limit',
]);

/** A file with one of these is a real server's, whose handlers would change that server's files. */
const SERVER_SETTINGS: readonly (keyof Settings)[] = [
  'start_join',
  'retry_join',
  'discover',
  'encrypt_key',
  'keyring_file',
];

/** It responds to queries, so the dashboard has some to suggest. */
const UPTIME = { name: 'uptime', use: '@tserf/handlers/uptime' };

/**
 * Builds and validates the configuration of one agent.
 *
 * @throws {Error} With a message for the user.
 */
export async function agentConfig(
  spec: AgentSpec,
  notice: (line: string) => void,
): Promise<AgentConfig> {
  const { source } = spec;
  const given = await layersOf(source, notice);
  const own = layerOf({
    node_name: spec.name,
    tags: spec.tags,
    profile: spec.profile,
    bind: `${HOST}:${spec.gossipPort}`,
    rpc_addr: `${HOST}:${spec.rpcPort}`,
    data_dir: join(spec.dir, 'data'),
    startup_grace: 0,
    ...(spec.httpPort !== undefined && { http_addr: `${HOST}:${spec.httpPort}` }),
  });
  const operators = layerOf({ operators: operatorsPath(spec.dir), trust_domain: TRUST_DOMAIN });
  try {
    const config = await resolveLayers([own, operators, ...given], notice).catch((error) => {
      if (errorCode(error) !== 'IGNORES_OPERATORS') throw error;
      return resolveLayers([own, ...given], notice);
    });
    return { ...config, auditsToSyslog: false };
  } catch (cause) {
    if (source.type !== 'plugin' || !(cause instanceof ConfigError)) throw cause;
    // The user has written flags, not an entry of `handlers`.
    throw new Error(cause.message.replaceAll("'handlers[0].", "'-"), { cause });
  }
}

async function layersOf(source: HandlerSource, notice: (line: string) => void) {
  switch (source.type) {
    case 'default':
      return [layerOf({ handlers: [UPTIME] })];
    case 'plugin': {
      const { use, options, everyMs: every } = source;
      const entry = { name: handlerNameOf(use), use, with: options, ...(every && { every }) };
      return [layerOf({ handlers: entry.name === UPTIME.name ? [entry] : [entry, UPTIME] })];
    }
    case 'file': {
      if (resolve(source.path).startsWith('/etc/')) throw realFile(source.path, 'it is in /etc');
      const layers = await readGivenLayers({ configPaths: [source.path] }, 'run');
      const keys = new Set(layers.flatMap(({ settings }) => Object.keys(settings)));
      const telling = SERVER_SETTINGS.find((key) => keys.has(key));
      if (telling !== undefined) throw realFile(source.path, `it sets '${telling}'`);
      const ignored = [...keys].filter((key) => !USED_SETTINGS.has(key));
      if (ignored.length > 0)
        notice(`tserf dev ignores these settings of ${source.path}: ${ignored.join(', ')}`);
      notice('each agent has a temporary home (~); other paths and services are real');
      return layers.map(withUsedSettings);
    }
  }
}

function realFile(path: string, evidence: string): Error {
  return new Error(
    `${path} belongs to a real cluster (${evidence}), and its handlers would change real files and services. Copy the handlers that you want to try to another file, with paths under ~`,
  );
}

function withUsedSettings(layer: SettingsLayer): SettingsLayer {
  const used = Object.entries(layer.settings).filter(([key]) => USED_SETTINGS.has(key));
  return { ...layer, settings: Object.fromEntries(used) };
}

function layerOf(settings: Settings): SettingsLayer {
  return { settings, origin: () => undefined };
}

/** Returns the file's name, or for `greeter/index.ts` and `greeter/src/index.ts`, `greeter`. */
function handlerNameOf(use: string): string {
  const { dir, name } = parse(use);
  if (name !== 'index' || !isFilePath(use)) return name;
  const parents = resolve(dir).split(sep);
  return parents.findLast((each) => !['src', 'dist'].includes(each)) || name;
}
