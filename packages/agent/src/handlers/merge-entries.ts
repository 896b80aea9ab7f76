import { dirname, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { isFilePath } from '@tserf/core/internal';
import { type ConfigError, conflict } from '../config/config-error.js';
import type { Layer, Origin } from '../config/origin.js';
import type { SettingPath } from '../config/setting.js';
import type { HandlerSettings } from './handler-schema.js';
import type { HandlersSettings } from './settings.js';

/*
 * `handlers:` entries with the same plugin and name are merged into one handler, so that each app
 * can have its own file, and each role its own entry. Those with the same `where` are merged when the
 * files are read, and the others for each node, by select-handlers.ts. Values are never overridden;
 * anything that can't be combined is a conflict.
 */

export interface MergedLayers<Settings extends HandlersSettings> {
  /** Each merged handler takes the position of its first entry. Its values keep their origins. */
  readonly layers: Layer<Settings>[];
  /**
   * The paths in these errors refer to the unmerged layers. When two values conflict, the earlier
   * one is kept.
   */
  readonly conflicts: ConfigError[];
}

/** One entry as written in its file. */
interface Part {
  readonly entry: HandlerSettings;
  /** The entry's index among the entries of all layers. */
  readonly index: number;
}

interface LocatedPart extends Part {
  origin(steps: Steps): Origin | undefined;
}

type Steps = readonly string[];
type Mapping = Readonly<Record<string, unknown>>;

/** A value that one part contributes. */
interface Contribution {
  readonly value: unknown;
  /**
   * Returns the path to the value, or to something nested in it, in the concatenated entries of all
   * layers.
   */
  pathTo(...inner: Steps): SettingPath;
}

type Report = (later: SettingPath, earlier: SettingPath, reason: string) => void;

/**
 * These keys determine when the whole handler runs. They must be the same in every entry,
 * so that one file cannot restrict the entries in other files.
 */
const selectors = [
  'on',
  'every',
  'cron',
  'timezone',
  'from',
  'single',
  'quorum',
  'once',
  'coalesce',
] as const;

/** List items with the same value for one of these keys are duplicates. */
const identityKeys = ['name', 'path'];

export function mergeHandlerEntries<Settings extends HandlersSettings>(
  layers: readonly Layer<Settings>[],
): MergedLayers<Settings> {
  const conflicts: ConfigError[] = [];
  const merge = (parts: readonly Part[]) => {
    const merged = mergeEntries(parts);
    conflicts.push(...merged.conflicts);
    return merged.entry;
  };
  const merged = handlersByLayer(layers).map(({ layer, handlers }): Layer<Settings> => {
    if (layer.settings.handlers === undefined) return layer;
    return {
      ...layer,
      settings: { ...layer.settings, handlers: handlers.map(merge) },
      origin(path) {
        const [key, index, ...steps] = path;
        const parts = key === 'handlers' ? handlers[Number(index)] : undefined;
        return parts === undefined ? layer.origin(path) : originIn(parts, steps);
      },
    };
  });
  return { layers: merged, conflicts };
}

/** Merges the entries of one plugin. When two values conflict, the earlier one is kept. */
export function mergeEntries(parts: readonly Part[]) {
  const conflicts: ConfigError[] = [];
  const entry = mergeParts(parts, (later, earlier, reason) => {
    const [, index, ...steps] = later;
    const key = [`handlers[${index}]`, ...steps].join('.');
    const remedy =
      "a node merges the entries with the same 'use' that select it, unless each has its own 'name'";
    conflicts.push(conflict(later, earlier, `'${key}' ${reason} (${remedy})`));
  });
  return { entry, conflicts };
}

/** Relative paths are resolved first, because the files may be in different directories. */
export function pluginIdentity(use: string, dir: string, name = ''): string {
  return JSON.stringify([isFilePath(use) ? resolve(dir, use) : use, name]);
}

/** Groups entries into handlers, and lists each handler under the layer of its first entry. */
function handlersByLayer<Settings extends HandlersSettings>(layers: readonly Layer<Settings>[]) {
  const byIdentity = new Map<string, LocatedPart[]>();
  let count = 0;
  return layers.map((layer) => {
    const handlers: LocatedPart[][] = [];
    for (const [index, entry] of (layer.settings.handlers ?? []).entries()) {
      const origin = (steps: Steps) => layer.origin(['handlers', String(index), ...steps]);
      const part: LocatedPart = { entry, index: count++, origin };
      const identity = identityOf(part);
      const parts = byIdentity.get(identity) ?? [];
      if (parts.length === 0) handlers.push(parts);
      parts.push(part);
      byIdentity.set(identity, parts);
    }
    return { layer, handlers };
  });
}

/** Returns the key by which entries are grouped. Scripts are never merged. */
function identityOf({ entry: { use, name, where = {} }, index, origin }: LocatedPart): string {
  if (use === undefined) return String(index);
  const source = origin([]);
  const dir = source?.type === 'file' ? dirname(source.file) : '.';
  return JSON.stringify([pluginIdentity(use, dir, name), Object.entries(where).sort()]);
}

function mergeParts(parts: readonly Part[], report: Report): HandlerSettings {
  const [first, ...others] = parts as [Part, ...Part[]];
  if (others.length === 0) return first.entry;
  for (const other of others) {
    for (const key of selectors) {
      if (isDeepStrictEqual(selectionOf(first.entry, key), selectionOf(other.entry, key))) continue;
      const reason = 'must be the same in every entry of this plugin';
      report(contributionOf(other).pathTo(key), contributionOf(first).pathTo(key), reason);
    }
  }
  const keys = new Set(parts.flatMap(({ entry }) => Object.keys(entry)));
  for (const key of ['use', 'name', 'where', 'texts', ...selectors]) keys.delete(key);
  const merged = [...keys].map((key) => {
    // Merge the options and each map directly inside them, such as `apps`. Each entry of such a map
    // may be defined only once.
    const mapLevels = key === 'with' ? 2 : 1;
    return [key, mergeValues(valuesAt(parts.map(contributionOf), key), mapLevels, report)];
  });
  const entry = { ...first.entry, ...Object.fromEntries(merged) };
  if (parts.every((part) => part.entry.texts === undefined)) return entry;
  const spelled = parts.map((part) => ({
    ...part,
    entry: { with: part.entry.texts ?? part.entry.with },
  }));
  // The options have the same shape, so their conflicts have been reported.
  return { ...entry, texts: mergeParts(spelled, () => {}).with };
}

/** Normalizes equivalent spellings for comparison. */
function selectionOf(entry: HandlerSettings, key: (typeof selectors)[number]): unknown {
  if (key === 'on') return new Set([entry.on ?? []].flat());
  return entry[key] ?? false;
}

function contributionOf({ entry, index }: Part): Contribution {
  return { value: entry, pathTo: (...inner) => ['handlers', String(index), ...inner] };
}

function valuesAt(parents: readonly Contribution[], key: string): Contribution[] {
  return parents.flatMap(({ value: parent, pathTo }) => {
    const value = childOf(parent, key);
    return value === undefined ? [] : [{ value, pathTo: (...inner) => pathTo(key, ...inner) }];
  });
}

function mergeValues(given: readonly Contribution[], mapLevels: number, report: Report): unknown {
  const [first, ...others] = given;
  if (first === undefined || others.length === 0) return first?.value;
  if (mapLevels > 0 && given.every(({ value }) => isMapping(value))) {
    const keys = new Set(given.flatMap(({ value }) => Object.keys(value as Mapping)));
    return Object.fromEntries(
      [...keys].map((key) => [key, mergeValues(valuesAt(given, key), mapLevels - 1, report)]),
    );
  }
  if (mapLevels > 0 && given.every(({ value }) => isListOfMappings(value))) {
    reportRepeatedItems(given, report);
    return given.flatMap(({ value }) => value);
  }
  // Don't concatenate lists of strings, which may be command lines or allowlists. Treat them as
  // single values.
  for (const { value, pathTo } of others) {
    if (isMapping(value)) report(pathTo(), first.pathTo(), 'is defined twice');
    else if (!isDeepStrictEqual(value, first.value))
      report(pathTo(), first.pathTo(), 'is set to two different values');
  }
  return first.value;
}

function reportRepeatedItems(lists: readonly Contribution[], report: Report): void {
  const earlier = new Map<string, SettingPath>();
  for (const { value, pathTo } of lists) {
    const identities = (value as readonly Mapping[]).map((item, index) => {
      const key = identityKeys.find((each) => item[each] !== undefined);
      return {
        identity: JSON.stringify(key === undefined ? item : [key, item[key]]),
        path: pathTo(String(index)),
      };
    });
    for (const { identity, path } of identities) {
      const first = earlier.get(identity);
      if (first !== undefined) report(path, first, 'is defined twice');
    }
    // Duplicates within one list are left for the plugin to validate.
    for (const { identity, path } of identities)
      earlier.set(identity, earlier.get(identity) ?? path);
  }
}

function originIn(parts: readonly LocatedPart[], steps: Steps): Origin | undefined {
  if (steps.length > 0) {
    const holder = holderOf(parts, steps);
    return holder.part.origin(holder.steps);
  }
  const [first, ...others] = parts.flatMap((part) => part.origin([]) ?? []);
  return first?.type === 'file' ? { ...first, mergedWith: others } : first;
}

/**
 * Finds a path of the merged entry in the part that set the value or, failing that, the value's
 * nearest ancestor.
 */
export function holderOf<Each extends Part>(
  parts: readonly Each[],
  steps: Steps,
): { readonly part: Each; readonly steps: Steps } {
  let holders = parts.map((part) => ({ part, value: part.entry as unknown }));
  for (const [depth, step] of steps.entries()) {
    if (holders.length > 1 && holders.every(({ value }) => isListOfMappings(value))) {
      let index = Number(step);
      for (const { part, value } of holders) {
        const { length } = value as readonly unknown[];
        if (index < length) return { part, steps: steps.with(depth, String(index)) };
        index -= length;
      }
    }
    const next = holders
      .map(({ part, value }) => ({ part, value: childOf(value, step) }))
      .filter(({ value }) => value !== undefined);
    if (next.length === 0) break;
    holders = next;
  }
  return { part: holders[0]?.part as Each, steps };
}

function childOf(value: unknown, step: string): unknown {
  return Object.hasOwn(Object(value), step) ? Object(value)[step] : undefined;
}

function isMapping(value: unknown): value is Mapping {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function isListOfMappings(value: unknown): value is readonly Mapping[] {
  return Array.isArray(value) && value.every(isMapping);
}
