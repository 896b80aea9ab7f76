import { hostname } from 'node:os';
import { dirname, resolve } from 'node:path';
import { ConfigError } from '../../config/config-error.js';
import { resolvedOf } from '../../config/hide-values.js';
import { mergeLayers, originOf, sourceOf } from '../../config/layers.js';
import { referencesIn } from '../../config/references.js';
import type { SettingPath } from '../../config/setting.js';
import { type HandlerConfig, handlerConfig, isPlugin } from '../../handlers/handler-config.js';
import { pluginIdentity } from '../../handlers/merge-entries.js';
import type { NodeIdentity } from '../../handlers/select-handlers.js';
import {
  formatProviderAddress,
  isProviderAddress,
  type ProviderAddress,
  ProviderError,
  parseProviderAddress,
} from '../../node/provider-address.js';
import { configuredTags } from '../../node/tags/check-settings.js';
import type { SettingsLayer } from './agent-config.js';
import { type AgentConfig, defaultConfig, settingRows } from './agent-config.js';

export const trustedNetworkVariable = 'TSERF_TRUSTED_NETWORK';

/**
 * Builds a configuration from validated settings, using Serf's defaults for missing values
 * (protocol/agent §3).
 */
export function configOf(
  layers: readonly SettingsLayer[],
  { bind, advertise }: Pick<AgentConfig, 'bind' | 'advertise'>,
): AgentConfig {
  const settings = mergeLayers(layers);
  const values = settingRows.flatMap(([key, { field, isAnyCase }]) => {
    const value = settings[key];
    if (field === undefined || !value) return [];
    return [[field, isAnyCase ? String(value).toUpperCase() : value]];
  });
  const config = { ...defaultConfig, ...(Object.fromEntries(values) as Partial<AgentConfig>) };
  return {
    ...config,
    bind,
    advertise,
    node: settings.node_name || hostname(),
    tags: configuredTags(settings),
    handlers: handlersOf(layers),
    disableLogSharing: settings.disable_log_sharing ?? config.disableLogSharing,
    mdnsInterface: settings['mdns.interface'] || settings.interface || undefined,
    retryIntervalMs: Math.max(1_000, config.retryIntervalMs),
    broadcastTimeoutMs: Math.max(1_000, config.broadcastTimeoutMs),
    // The container image and the instances that `tserf aws` launches set this variable.
    isEphemeral: settings.ephemeral ?? isTrue('TSERF_EPHEMERAL'),
    // The container image sets this variable.
    crashWatch: settings.crash_watch ?? isTrue('TSERF_CRASH_WATCH'),
    isNetworkTrusted: settings.trusted_network ?? isTrue(trustedNetworkVariable),
    // The container image sets this variable, so that its health check works with any command line.
    healthAddr: config.healthAddr || (process.env['TSERF_HEALTH_ADDR'] ?? ''),
    startupGraceMs: settings.startup_grace ?? config.startupGraceMs,
    // Only the flag has an effect, as in Serf (protocol/agent §4, rule C).
    compression: layers.at(-1)?.settings.enable_compression !== false,
  };
}

/** Reads a boolean environment variable. Throws a ConfigError for another value. */
function isTrue(variable: string): boolean {
  const value = process.env[variable] || 'false';
  if (value === 'true' || value === 'false') return value === 'true';
  throw new ConfigError('BAD_VALUE', `$${variable} must be 'true' or 'false', got '${value}'`);
}

/**
 * Returns the `handlers:` entries. Plugins are resolved relative to the file that refers to them.
 */
export function handlersOf(layers: readonly SettingsLayer[]): HandlerConfig[] {
  const entries = mergeLayers(layers).handlers ?? [];
  const configs = entries.map((handler, index) => {
    const path: SettingPath = ['handlers', String(index)];
    const source = sourceOf(layers, [...path, handler.use === undefined ? 'script' : 'with']);
    const references = referencesIn(source);
    const config = handlerConfig(handler, dirOf(path, layers), resolvedOf(references));
    const unresolved = references.flatMap((each) =>
      each.type === 'unresolved' ? `${each.text} cannot be resolved: ${each.reason}` : [],
    );
    return unresolved.length === 0 ? config : { ...config, unresolved };
  });
  const identities = configs.map(({ runs, name }, index) =>
    isPlugin(runs) ? pluginIdentity(runs.use, runs.dir, name) : index,
  );
  return configs.map((config, index) => {
    const entry = entries[index];
    const hasOthers = identities.filter((each) => each === identities[index]).length > 1;
    return entry && hasOthers ? { ...config, entry } : config;
  });
}

/** What the settings say about the node. A saved name and a tags file are read only at its start. */
export function nodeOf(layers: readonly SettingsLayer[]): NodeIdentity {
  const settings = mergeLayers(layers);
  return { name: settings.node_name || hostname(), tags: configuredTags(settings) };
}

/**
 * Returns the directory of the file that contains a setting, or the working directory for a flag.
 */
function dirOf(path: SettingPath, layers: readonly SettingsLayer[]): string {
  const origin = originOf(layers, path);
  return origin?.type === 'file' ? dirname(resolve(origin.file)) : process.cwd();
}

/**
 * Validates the providers in the join addresses, and makes their paths absolute so that they
 * resolve from any directory. `report` is called for each problem.
 */
export async function joinLists(
  layers: readonly SettingsLayer[],
  report: (problem: ConfigError) => void,
): Promise<Pick<AgentConfig, 'startJoin' | 'retryJoin'>> {
  const { start_join = [], retry_join = [] } = mergeLayers(layers);
  const resolved = (key: 'start_join' | 'retry_join', entries: readonly string[]) =>
    Promise.all(
      entries.map(async (text, index) => {
        if (!isProviderAddress(text)) return text;
        const path: SettingPath = [key, String(index)];
        try {
          const address = parseProviderAddress(text);
          const provider = await checkedProvider(address, dirOf(path, layers));
          return provider === undefined ? text : formatProviderAddress({ ...address, provider });
        } catch (cause) {
          if (!(cause instanceof ProviderError)) throw cause;
          const message = `'${key}[${index}]': ${cause.message}`;
          report(
            new ConfigError(cause.isNotInstalled ? 'NOT_INSTALLED' : 'BAD_VALUE', message, {
              path,
              cause,
            }),
          );
          return text;
        }
      }),
    );
  return {
    startJoin: await resolved('start_join', start_join),
    retryJoin: await resolved('retry_join', retry_join),
  };
}

/** Validates a provider and returns its module path, or undefined for a built-in provider. */
async function checkedProvider(address: ProviderAddress, dir: string) {
  // Imported lazily, because most agents don't need it.
  const { loadProvider, modulePath } = await import('../../discovery/providers/provider.js');
  await loadProvider(address, dir);
  return modulePath(address.provider, dir);
}
