import { ConfigError } from './config-error.js';
import { hideValues, namingReferences, resolvedOf } from './hide-values.js';
import { type Layer, type Origin, originText } from './origin.js';
import { referencesIn } from './references.js';
import type { SettingPath } from './setting.js';
import type { Reference, SourceValue } from './source-tree.js';

/** Appends the setting's location to the error message if the setting comes from a file. */
export function located(error: ConfigError, layers: readonly Layer[]): ConfigError {
  const { code, cause, path } = error;
  const { origin, message, other } = placed(error, layers);
  if (origin?.type !== 'file' && message === error.message) return error;
  const place = origin?.type === 'file' ? ` in ${originText(origin)}${other}` : '';
  // The cause may quote the value of a reference.
  const options = referencesOf(layers).length === 0 ? { cause, path } : { path };
  return new ConfigError(code, `${message}${place}`, options);
}

/** Adds the setting's location to any ConfigError that `work` throws. */
export async function locating<T>(layers: readonly Layer[], work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw error instanceof ConfigError ? located(error, layers) : error;
  }
}

/** Formats the error with its location first, like a compiler diagnostic. */
export function diagnosticOf(error: ConfigError, layers: readonly Layer[]): string {
  const { origin, message, other } = placed(error, layers);
  return origin === undefined ? message : `${originText(origin)}: ${message}${other}`;
}

function placed({ message, path, otherPath }: ConfigError, layers: readonly Layer[]) {
  const origin = path && originOf(layers, path);
  const otherOrigin = otherPath && originOf(layers, otherPath);
  const own =
    path && origin?.type === 'file'
      ? namingReferences(renumbered(message, path, origin.path), origin.source)
      : message;
  return {
    origin,
    message: hideValues(own, resolvedOf(referencesOf(layers))),
    other: otherOrigin === undefined ? '' : `; conflicts with ${originText(otherOrigin)}`,
  };
}

/**
 * Rewrites list indexes in a message. Checks run on the merged lists, but users count items per
 * file, so `handlers[3]` may be `handlers[0]` in its own file.
 */
function renumbered(message: string, merged: SettingPath, own: SettingPath): string {
  const textOf = ([key, index, ...rest]: readonly string[]) =>
    [`${key}[${index}]`, ...rest].join('.');
  for (let length = merged.length; length >= 2; length--) {
    const text = textOf(merged.slice(0, length));
    if (message.includes(text)) return message.replace(text, () => textOf(own.slice(0, length)));
  }
  return message;
}

/** Merges all layers. Later layers take precedence. */
export function mergeLayers<Settings extends object>(layers: readonly Layer<Settings>[]): Settings {
  return layers.reduce((merged, { settings }) => mergeSettings(merged, settings), {} as Settings);
}

/**
 * Returns the source of a merged value, or undefined for a default. Following the merge rules, each
 * list item has its own origin, and any other value comes from the last source that sets it.
 */
export function originOf(layers: readonly Layer[], path: SettingPath): Origin | undefined {
  const [key, index] = path;
  if (
    index !== undefined &&
    layers.some(({ settings }) => Array.isArray(valueAt(settings, [key])))
  ) {
    return itemOrigin(layers, path);
  }
  return layers.findLast(({ settings }) => sets(settings, path))?.origin(path);
}

/** Returns a merged value as its file has it, or undefined if it comes from no file. */
export function sourceOf(layers: readonly Layer[], path: SettingPath): SourceValue | undefined {
  const origin = originOf(layers, path);
  return origin?.type === 'file' ? origin.source : undefined;
}

/** Lists the references in all files, including those that a later source overrides. */
export function referencesOf(layers: readonly Layer[]): Reference[] {
  return layers.flatMap(({ file }) => referencesIn(file?.root));
}

function itemOrigin(layers: readonly Layer[], [key, index, ...rest]: SettingPath) {
  let before = 0;
  for (const layer of layers) {
    const items = valueAt(layer.settings, [key]);
    if (!Array.isArray(items)) continue;
    const own = Number(index) - before;
    if (own < items.length) return layer.origin([key, String(own), ...rest]);
    before += items.length;
  }
  return undefined;
}

/**
 * Whether these settings set the value at `path`, according to the merge rules (protocol/agent §4).
 */
function sets(settings: object, path: SettingPath): boolean {
  const value = valueAt(settings, path);
  // Inside a map, an empty value (such as an empty tag) still counts as set.
  if (path.length > 1) return value !== undefined;
  if (typeof value === 'object' && value !== null) return Object.keys(value).length > 0;
  return Boolean(value);
}

/** Returns the value at a path of keys, or undefined if there is none. */
export function valueAt(root: unknown, path: readonly string[]): unknown {
  let value = root;
  for (const step of path) value = (value as Record<string, unknown> | undefined)?.[step];
  return value;
}

/**
 * Merges `later` over `earlier` (protocol/agent §4). Non-empty strings, non-zero numbers and `true`
 * override the earlier value. Lists are concatenated, and tags are merged by name. As in Serf, a
 * later source therefore cannot clear a value or turn it off.
 */
export function mergeSettings<Settings extends object>(
  earlier: Settings,
  later: Settings,
): Settings {
  const merged: Record<string, unknown> = Object.fromEntries(Object.entries(earlier));
  for (const [key, value] of Object.entries(later)) merged[key] = mergeValue(merged[key], value);
  return merged as Settings;
}

function mergeValue(earlier: unknown, later: unknown): unknown {
  if (Array.isArray(later)) return Array.isArray(earlier) ? [...earlier, ...later] : later;
  if (typeof later === 'object') return { ...(earlier ?? {}), ...later };
  return later || (earlier ?? later);
}
