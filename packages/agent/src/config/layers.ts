import { ConfigError } from './config-error.js';
import { type Layer, type Origin, originText } from './origin.js';
import type { SettingPath } from './setting.js';

/** Adds the place of the setting, if it comes from a file. */
export function located(error: ConfigError, layers: readonly Layer[]): ConfigError {
  const { code, cause, path } = error;
  const { origin, message, other } = placed(error, layers);
  if (origin?.type !== 'file') return error;
  return new ConfigError(code, `${message} in ${originText(origin)}${other}`, { cause, path });
}

/** The error with its place in front, as compilers print it. */
export function diagnosticOf(error: ConfigError, layers: readonly Layer[]): string {
  const { origin, message, other } = placed(error, layers);
  return origin === undefined ? message : `${originText(origin)}: ${message}${other}`;
}

function placed({ message, path, otherPath }: ConfigError, layers: readonly Layer[]) {
  const origin = path && originOf(layers, path);
  const otherOrigin = otherPath && originOf(layers, otherPath);
  return {
    origin,
    message: path && origin?.type === 'file' ? renumbered(message, path, origin.path) : message,
    other: otherOrigin === undefined ? '' : `; conflicts with ${originText(otherOrigin)}`,
  };
}

/** Checks see the merged lists, but a reader counts the items in one file: `handlers[3]` may be its `handlers[0]`. */
function renumbered(message: string, merged: SettingPath, own: SettingPath): string {
  const textOf = ([key, index, ...rest]: readonly string[]) =>
    [`${key}[${index}]`, ...rest].join('.');
  for (let length = merged.length; length >= 2; length--) {
    const text = textOf(merged.slice(0, length));
    if (message.includes(text)) return message.replace(text, () => textOf(own.slice(0, length)));
  }
  return message;
}

/** Merges all layers, later over earlier ones. */
export function mergeLayers<Settings extends object>(layers: readonly Layer<Settings>[]): Settings {
  return layers.reduce((merged, { settings }) => mergeSettings(merged, settings), {} as Settings);
}

/**
 * Finds the source of a merged value; undefined for a default. Follows the merge rules: each item of a list has its own
 * origin; any other value comes from the last source that sets it.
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

/** Whether these settings set the value when they are merged (protocol/agent §4). */
function sets(settings: object, path: SettingPath): boolean {
  const value = valueAt(settings, path);
  // An empty value in a map counts, such as an empty tag.
  if (path.length > 1) return value !== undefined;
  if (typeof value === 'object' && value !== null) return Object.keys(value).length > 0;
  return Boolean(value);
}

function valueAt(settings: object, path: SettingPath): unknown {
  let value: unknown = settings;
  for (const step of path) value = (value as Record<string, unknown> | undefined)?.[step];
  return value;
}

/**
 * Merges `later` over `earlier` (protocol/agent §4). The rule depends on the kind of value: a text replaces unless it
 * is empty, a number unless it is 0, and `true` replaces `false` but not the reverse; lists are appended, tags merged
 * by name. So a later source cannot empty a value or switch it off, as in Serf.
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
