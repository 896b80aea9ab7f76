import { type SettingPath, type Settings, settingsByKey } from '../main/config/agent-config.js';
import { type AgentFlags, settingsOfFlags } from '../main/config/flags.js';
import { instanceLayer } from '../main/config/instance-layer.js';
import { ConfigError, throwAll } from './config-error.js';
import { readConfigFiles } from './config-files.js';
import { type Layer, type Origin, originText } from './origin.js';
import { flagOf } from './setting.js';

/**
 * Reads all sources of a configuration: the files in their order, then the flags (protocol/agent §4). Flags are checked
 * first, so that a mistake in them is reported before any file is opened. What the settings `ec2.…` ask for comes before
 * the files, so that these have priority.
 *
 * @throws {ConfigError} with the problems of all files
 */
export async function readLayers(flags: AgentFlags): Promise<Layer[]> {
  const ofFlags: Layer = { settings: settingsOfFlags(flags), origin: flagOrigin };
  const files = await readConfigFiles(flags.configPaths ?? [], ofFlags.settings);
  throwAll(files.flatMap(({ error }) => error ?? []));
  const layers = files.flatMap(({ layer }) => layer ?? []);
  const given = [...layers, ofFlags];
  try {
    const instance = await instanceLayer(mergeLayers(given));
    return instance === undefined ? given : [instance, ...given];
  } catch (error) {
    throw error instanceof ConfigError ? located(error, given) : error;
  }
}

/** Adds the place of the setting, if it comes from a file. */
export function located(error: ConfigError, layers: readonly Layer[]): ConfigError {
  const { code, message, cause, path } = error;
  const origin = path && originOf(layers, path);
  if (origin?.type !== 'file') return error;
  return new ConfigError(code, `${message} in ${originText(origin)}`, { cause, path });
}

/** Merges all layers, later over earlier ones. */
export function mergeLayers(layers: readonly Layer[]): Settings {
  return layers.reduce<Settings>((merged, { settings }) => mergeSettings(merged, settings), {});
}

/**
 * Finds the source of a merged value; undefined for a default. Follows the merge rules: each item of a list has its own
 * origin; any other value comes from the last source that sets it.
 */
export function originOf(layers: readonly Layer[], path: SettingPath): Origin | undefined {
  const [key, index] = path;
  if (index !== undefined && layers.some(({ settings }) => Array.isArray(settings[key]))) {
    return itemOrigin(layers, path);
  }
  return layers.findLast(({ settings }) => sets(settings, path))?.origin(path);
}

function itemOrigin(layers: readonly Layer[], [key, index, ...rest]: SettingPath) {
  let before = 0;
  for (const layer of layers) {
    const items = layer.settings[key];
    if (!Array.isArray(items)) continue;
    const own = Number(index) - before;
    if (own < items.length) return layer.origin([key, String(own), ...rest]);
    before += items.length;
  }
  return undefined;
}

/** Whether these settings set the value when they are merged (protocol/agent §4). */
function sets(settings: Settings, [key, ...rest]: SettingPath): boolean {
  let value: unknown = settings[key];
  for (const step of rest) value = (value as Record<string, unknown> | undefined)?.[step];
  // An empty tag counts, and a protocol below 1 does not.
  if (key === 'tags' && rest.length > 0) return value !== undefined;
  if (key === 'protocol') return Number(value ?? 0) > 0;
  if (typeof value === 'object' && value !== null) return Object.keys(value).length > 0;
  return Boolean(value);
}

function flagOrigin([key]: SettingPath): Origin {
  return { type: 'flag', flag: flagOf(settingsByKey.get(key) ?? {}) ?? key };
}

/**
 * Merges `later` over `earlier` (protocol/agent §4). The rule depends on the kind of value: a text replaces unless it
 * is empty, a number unless it is 0, and `true` replaces `false` but not the reverse; lists are appended, tags merged
 * by name. So a later source cannot empty a value or switch it off, as in Serf.
 */
export function mergeSettings(earlier: Settings, later: Settings): Settings {
  const merged: Record<string, unknown> = { ...earlier };
  for (const [key, value] of Object.entries(later)) merged[key] = mergeValue(merged[key], value);
  // Unlike other numbers, a protocol below 1 means "not set".
  if ((later.protocol ?? 0) < 1) merged['protocol'] = earlier.protocol;
  return merged;
}

function mergeValue(earlier: unknown, later: unknown): unknown {
  if (Array.isArray(later)) return Array.isArray(earlier) ? [...earlier, ...later] : later;
  if (typeof later === 'object') return { ...(earlier ?? {}), ...later };
  return later || (earlier ?? later);
}
