import {
  decodeKeyText,
  formatGoDuration,
  KeyTextError,
  keyRemedy,
  memberNameProblem,
} from '@tserf/core/internal';
import { accessProblems } from '../../auth/check-settings.js';
import { operatorProblems, operatorWarnings } from '../../auth/operators/check-settings.js';
import { badStart, badValue, type ConfigError, type Problems } from '../../config/config-error.js';
import { mergeLayers } from '../../config/layers.js';
import { discoveryProblems } from '../../discovery/mdns/check-settings.js';
import {
  type HandlerCheckOptions,
  handlerProblems,
  loadablePlugins,
  repeatedPlugin,
} from '../../handlers/check-settings.js';
import { healthProblems, httpProblems } from '../../http/check-settings.js';
import { secretKeysIn } from '../../node/provider-address.js';
import { tagProblems } from '../../node/tags/check-settings.js';
import { rpcProblems } from '../../rpc/check-settings.js';
import { syslogProblems } from '../../system/syslog/check-settings.js';
import { interfaceProblems } from './addresses.js';
import type { SettingsLayer } from './agent-config.js';
import { defaultConfig, type SettingKey, type Settings, settingRows } from './agent-config.js';
import { handlersOf, nodeOf } from './make-config.js';
import { referenceWarnings } from './reference-warnings.js';
import { isAboutStandIn } from './unresolved.js';

export interface CheckOptions {
  /**
   * The configuration is for another machine, so interfaces, addresses, host names and referenced
   * files are not checked.
   */
  readonly isForOtherHost?: boolean;
  /**
   * The layers are only part of the configuration. Plugins are not loaded, because their options
   * may be incomplete.
   */
  readonly isPartial?: boolean;
  /** Loads each plugin in its own thread so that it cannot block the main thread. */
  readonly isolatesPlugins?: boolean;
  /** Which entries of `handlers` are checked, and how. Default: `node`. */
  readonly scope?: HandlerCheckOptions['scope'];
}

/**
 * Yields every problem in the merged settings (protocol/agent §5). Startup and `tserf config check`
 * report all of them; a reload reports only the first. Each feature validates its own settings, so
 * add new checks to its `check-settings.ts`.
 */
export async function* settingsProblems(
  layers: readonly SettingsLayer[],
  options: CheckOptions = {},
): AsyncGenerator<ConfigError> {
  for await (const problem of featureProblems(layers, options))
    if (!isAboutStandIn(problem, layers)) yield problem;
}

async function* featureProblems(
  layers: readonly SettingsLayer[],
  { isForOtherHost = false, isPartial = false, isolatesPlugins, scope }: CheckOptions,
): AsyncGenerator<ConfigError> {
  const settings = mergeLayers(layers);
  const handlers = isPartial ? [] : handlersOf(layers);
  yield* handlerProblems(settings, handlers, {
    node: nodeOf(layers),
    scope,
    isolatesPlugins,
    isForOtherHost,
  });
  yield* discoveryProblems(settings);
  if (!isForOtherHost) yield* interfaceProblems(settings);
  yield* valueProblems(settings);
  yield* syslogProblems(settings, isForOtherHost);
  yield* rpcProblems(settings, isForOtherHost);
  yield* httpProblems(settings);
  yield* healthProblems(settings);
  yield* operatorProblems(settings, isForOtherHost);
  yield* accessProblems(settings);
  yield* keyProblems(settings);
  yield* tagProblems(settings, settings.protocol || defaultConfig.protocol);
  yield* limitProblems(settings);
}

/**
 * Settings that accept negative values. As in Serf, such a value is raised to a minimum, or means
 * "no limit" or "not set".
 */
const mayBeNegative: ReadonlySet<SettingKey> = new Set([
  'retry_interval',
  'broadcast_timeout',
  'retry_max_attempts',
  'protocol',
]);

/** Validates values against the constraints in the settings table. */
function* valueProblems(settings: Settings): Problems {
  for (const [key, { type, choices = [], isAnyCase }] of settingRows) {
    const value = settings[key];
    if (!value) continue;
    const chosen = isAnyCase ? String(value).toUpperCase() : String(value);
    if (choices.length > 0 && !choices.includes(chosen)) {
      yield badValue(
        [key],
        key === 'log_level'
          ? `Invalid log level: ${chosen}. Valid log levels are: [${choices.join(' ')}]`
          : `Unknown ${key}: ${chosen} (choose ${choices.slice(0, -1).join(', ')} or ${choices.at(-1)})`,
      );
    }
    // Reject negative values. Serf accepts them, but then reconnects in a tight loop, reaps members
    // immediately or sends nothing.
    if (typeof value === 'number' && value < 0 && !mayBeNegative.has(key)) {
      const shown = type === 'duration' ? formatGoDuration(value) : value;
      yield badValue([key], `'${key}' must not be negative: ${shown}`);
    }
  }
}

function* keyProblems({ encrypt_key: text, keyring_file }: Settings): Problems {
  if (!text) return;
  if (keyring_file) {
    const remedy = 'the keyring file already contains the keys, so remove encrypt_key';
    const reason = `Encryption key not allowed while using a keyring (${remedy})`;
    yield badStart(['keyring_file'], reason);
  }
  try {
    const { length } = decodeKeyText(text);
    if ([16, 24, 32].includes(length)) return;
    const reason = `key size must be 16, 24 or 32 bytes, got ${length}`;
    yield badStart(['encrypt_key'], `${reason} (${keyRemedy})`);
  } catch (error) {
    if (!(error instanceof KeyTextError)) throw error;
    const reason = `Invalid encryption key: ${error.message} (${keyRemedy})`;
    yield badValue(['encrypt_key'], reason, error);
  }
}

/** Protocol limits, in bytes. */
const byteLimits = {
  cluster: 255,
  user_event_size_limit: 9_216,
  query_response_stream_limit: 16_777_216,
} as const;

function* limitProblems(settings: Settings): Problems {
  const { node_name, cluster = '', protocol: version = 0 } = settings;
  const name = node_name ? memberNameProblem(node_name) : undefined;
  if (name !== undefined) yield badStart(['node_name'], `'node_name' is not a valid name: ${name}`);
  const label = Buffer.byteLength(cluster);
  if (label > byteLimits.cluster) {
    yield badStart(
      ['cluster'],
      `'cluster' must be at most ${byteLimits.cluster} bytes, got ${label}`,
    );
  }
  for (const key of ['user_event_size_limit', 'query_response_stream_limit'] as const) {
    if ((settings[key] ?? 0) <= byteLimits[key]) continue;
    const what = key.replaceAll('_', ' ');
    yield badStart([key], `${what} exceeds limit of ${byteLimits[key]} bytes`);
  }
  if (version === 1 || version > 5) {
    const range = `too ${version < 2 ? 'low' : 'high'}. Must be in range: [2, 5]`;
    const remedy = 'omit it to use the latest version';
    yield badStart(['protocol'], `Protocol version '${version}' ${range} (${remedy})`);
  }
}

/**
 * Returns warnings for settings that don't prevent startup but are probably unintended
 * (protocol/agent §5.1, items 12 to 15). The last four warnings below are specific to tserf.
 */
export function warningsOf(layers: readonly SettingsLayer[], fromFlags?: SettingsLayer): string[] {
  const settings = mergeLayers(layers);
  const { role, retry_interval: retry, broadcast_timeout: broadcast } = settings;
  const warnings: string[] = [];
  if (role) warnings.push("Deprecation warning: 'Role' has been replaced with 'Tags'");
  if (retry && retry < 1_000) warnings.push("Warning: 'RetryInterval' is too low. Setting to 1s");
  if (broadcast && broadcast < 1_000) {
    warnings.push("Warning: 'BroadcastTimeout' is too low. Setting to 1s");
  }
  if (settings.rejoin_after_leave && !settings.snapshot_path) {
    warnings.push("Warning: 'RejoinAfterLeave' enabled without snapshot file");
  }
  const repeated = repeatedPlugin(settings);
  if (repeated !== undefined) {
    const reason = `two entries in 'handlers' are named '${repeated}'; give each a 'name'`;
    warnings.push(`Warning: ${reason}`);
  }
  if (mergeLayers(layers.filter((layer) => layer !== fromFlags)).enable_compression === false) {
    const reason = "'enable_compression' has no effect in a file; use -disable-compression";
    warnings.push(`Warning: ${reason}`);
  }
  const joins = [...(settings.start_join ?? []), ...(settings.retry_join ?? [])];
  for (const key of new Set(joins.flatMap(secretKeysIn))) {
    const remedy = 'an instance role or a credentials file is safer';
    warnings.push(`Warning: a join address contains '${key}' (${remedy})`);
  }
  return [...warnings, ...layers.flatMap(referenceWarnings)];
}

/** Returns warnings about roles in the operators file that don't match any command. */
export async function roleWarnings(
  layers: readonly SettingsLayer[],
  { isolatesPlugins = false }: CheckOptions = {},
): Promise<string[]> {
  const { operators } = mergeLayers(layers);
  if (!operators) return [];
  // The operators file is for all nodes, including those with other plugins.
  const options = { node: nodeOf(layers), scope: 'all', isolatesPlugins } as const;
  const { plugins, areAll } = await loadablePlugins(handlersOf(layers), options);
  // The roles of a plugin that cannot be loaded are unknown.
  if (!areAll) return [];
  const roles = plugins.flatMap((plugin) => plugin.roles);
  return operatorWarnings(operators, roles);
}
