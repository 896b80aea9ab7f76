import type { z } from 'zod';
import { tokenSchema } from '../../auth/token-schema.js';
import { dataOf, hasOwnSpelling } from '../../config/as-written.js';
import type { Decoded } from '../../config/config-files.js';
import { describeIssue, type IssueContext, nameOf } from '../../config/describe-issue.js';
import { valueAt } from '../../config/layers.js';
import {
  guessableSecrets,
  invalidReferences,
  paddedSecrets,
} from '../../config/reference-mistakes.js';
import { type Resolver, resolveReferences } from '../../config/references.js';
import type { SettingPath } from '../../config/setting.js';
import { isUnset } from '../../config/setting.js';
import {
  childOf,
  locate,
  type Problem,
  type SourceEntry,
  type SourceValue,
} from '../../config/source-tree.js';
import { readSource } from '../../config/yaml-source.js';
import { handlerSchema } from '../../handlers/handler-schema.js';
import { type Settings, settingRows, settingsByKey } from './agent-config.js';
import { nearestKey } from './nearest-key.js';
import { fileKeys, fileSchema, isVerbatim } from './settings-schema.js';
import { standInFor } from './unresolved.js';

export const knownKeys: ReadonlySet<string> = new Set([
  ...settingRows.flatMap(([key]) => key.split('.')),
  ...Object.keys(handlerSchema.shape),
]);

/** @throws {SourceSyntaxError} */
export async function decodeFile(
  text: string,
  { isYaml, resolve }: { readonly isYaml: boolean; readonly resolve: Resolver },
): Promise<Decoded<Settings>> {
  const source = readSource(text, { isYaml, knownKeys });
  return decodeSettings(await resolveReferences(source, resolve), { isYaml });
}

/**
 * Validates a file against the schema (protocol/agent §2.2) and reports every problem in file
 * order. Keys are case-insensitive. In JSON, `null` means absent, as in Serf.
 */
export function decodeSettings(
  source: SourceValue,
  { isYaml }: { readonly isYaml: boolean },
): Decoded<Settings> {
  if (source.type !== 'map') {
    const text = `the file must contain an object, got ${nameOf(source)}`;
    const isEmpty = source.type === 'scalar' && source.value === null;
    const problems = isEmpty ? [] : [{ at: source.at, text }];
    return { settings: {}, root: source, find: (path) => findIn(source, path), problems };
  }

  const root = { ...source, entries: canonical(source.entries, [...fileKeys.keys()]) };
  const file = plainOf(root, isYaml, []) as object;
  const { data, error } = fileSchema.safeParse(file);
  const issues = error?.issues ?? [];
  const context: IssueContext = {
    root,
    isYaml,
    keysAt,
    hintFor,
    settingOf: (key) => settingsByKey.get(key),
  };
  const secrets = settingRows.filter(([, { isSecret }]) => isSecret).map(([key]) => key);
  const mistakes = [
    ...invalidReferences(root),
    ...secrets.flatMap((key) => guessableSecrets(key, childOf(root, key)?.value)),
    ...secrets.flatMap((key) => paddedSecrets(key, childOf(root, key)?.value)),
  ];
  const problems = [
    ...mistakes,
    // An invalid reference is rarely a valid value, which would be a second error about one mistake.
    ...issues
      .flatMap((issue) => describeIssue(issue, context))
      .filter((problem) => !mistakes.some((mistake) => byPlace(mistake, problem) === 0)),
    ...forbiddenTags(childOf(root, 'tags')?.value),
  ];
  return {
    settings: withSpellings(flat(data ?? fileSchema.parse(withoutInvalidKeys(file, issues))), root),
    root,
    find: (path) => findIn(root, path),
    problems: problems.sort(byPlace),
  };
}

/** Keeps what `asWritten` needs for plugins' options, whose schemas are not loaded yet. */
function withSpellings(settings: Settings, root: SourceValue): Settings {
  const handlers = settings.handlers?.map((entry, index) => {
    const options = locate(['handlers', index, 'with'], root).found;
    return options && hasOwnSpelling(options)
      ? { ...entry, texts: dataOf(options, 'texts') }
      : entry;
  });
  return handlers === undefined ? settings : { ...settings, handlers };
}

/** Returns the file without its invalid keys. */
function withoutInvalidKeys(file: object, issues: readonly z.core.$ZodIssue[]): object {
  const invalid = new Set(
    issues.flatMap((issue) =>
      issue.path.length === 0 && issue.code === 'unrecognized_keys' ? issue.keys : issue.path[0],
    ),
  );
  return Object.fromEntries(Object.entries(file).filter(([key]) => !invalid.has(key)));
}

/**
 * Flattens nested keys to match the settings table: `{ mdns: { interface: 'lo' } }` becomes
 * `{ 'mdns.interface': 'lo' }`.
 */
function flat(file: object): Settings {
  return Object.fromEntries(
    settingRows.flatMap(([key, setting]) => {
      const value = valueAt(file, key.split('.'));
      return isUnset(setting, value) ? [] : [[key, value]];
    }),
  );
}

/**
 * Normalizes the case of keys to match the schema. If a key appears in two spellings, the exact
 * match wins and the other is reported as unknown.
 */
function canonical(entries: readonly SourceEntry[], keys: readonly string[]): SourceEntry[] {
  const byLowerCase = new Map(keys.map((key) => [key.toLowerCase(), key]));
  const taken = new Set(entries.map(({ key }) => key).filter((key) => keys.includes(key)));
  return entries.map((entry) => {
    const meant = byLowerCase.get(entry.key.toLowerCase());
    if (meant === undefined || (meant !== entry.key && taken.has(meant))) return entry;
    taken.add(meant);
    const known = fileKeys.get(meant) ?? [];
    if (known.length === 0 || entry.value.type !== 'map') return { ...entry, key: meant };
    const inner = canonical(entry.value.entries, known);
    return { ...entry, key: meant, value: { ...entry.value, entries: inner } };
  });
}

/**
 * Converts the syntax tree to plain values, without positions. In JSON, a `null` in a list or in
 * tags becomes an empty string, as in Serf.
 */
function plainOf(value: SourceValue, isYaml: boolean, path: readonly string[]): unknown {
  if (value.type === 'list') {
    return value.items.map((item, index) => plainOf(item, isYaml, [...path, String(index)]));
  }
  if (value.type === 'map') {
    return Object.fromEntries(
      value.entries.map(({ key, value }) => [key, plainOf(value, isYaml, [...path, key])]),
    );
  }
  if (value.reference?.type === 'unresolved') return standInFor(path, value.reference.text);
  if (typeof value.value === 'string') return value.value;
  if (isYaml) return isVerbatim(path) ? value.source : value.value;
  return value.value ?? (isAbsentWhenNull(path) ? undefined : '');
}

function isAbsentWhenNull([key, ...rest]: readonly string[]): boolean {
  if (rest.length === 0 || key === 'mdns') return true;
  return key === 'handlers' && rest[1] !== 'where' && rest[1] !== 'from';
}

function keysAt(path: readonly (string | number)[]): readonly string[] {
  const [key, , inner] = path;
  if (key === undefined) return [...fileKeys.keys()];
  if (key === 'tokens') return Object.keys(tokenSchema.shape);
  if (key !== 'handlers') return fileKeys.get(String(key)) ?? [];
  return inner === 'retry' ? ['attempts', 'delay', 'max_delay'] : Object.keys(handlerSchema.shape);
}

function hintFor(path: readonly (string | number)[], parent: SourceValue | undefined): string {
  const meant = nearestKey(String(path.at(-1)), keysAt(path.slice(0, -1)));
  if (meant !== undefined) return `, did you mean '${meant}'?`;
  const isOfPlugin = path[0] === 'handlers' && path.length === 3 && childOf(parent, 'use');
  return isOfPlugin ? " (plugin options belong under 'with')" : '';
}

function findIn(root: SourceValue, path: SettingPath) {
  let found: SourceValue | undefined = root;
  let { at } = root;
  const [key, ...rest] = path;
  for (const step of [...key.split('.'), ...rest]) {
    // A plugin may expand a string into an object, and then report an error inside it.
    if (found?.type === 'scalar') break;
    const next = childOf(found, step);
    // Use the key's position for an object entry. List items have no key.
    at = next?.keyAt ?? next?.value.at ?? at;
    found = next?.value;
  }
  return { at, source: found };
}

/**
 * Reports tags named `__proto__`, because assigning one would change the object's prototype instead
 * of setting a tag.
 */
function forbiddenTags(tags: SourceValue | undefined): Problem[] {
  const entries = tags?.type === 'map' ? tags.entries : [];
  return entries
    .filter(({ key }) => key === '__proto__')
    .map(({ at }) => ({ at, text: "'tags' must not contain the name '__proto__'" }));
}

function byPlace(a: Problem, b: Problem): number {
  return a.at.line - b.at.line || a.at.column - b.at.column;
}
