import { isDeepStrictEqual } from 'node:util';
import { printable } from '@tserf/core/internal';
import { settingRows } from '../config/agent-config.js';
import { effectiveSettings, type SettingValue } from '../config/effective-settings.js';
import type { ConfigInUse } from '../config/resolve-config.js';

/** The differences between a configuration and the one in use. */
export interface ConfigChanges {
  /** Changes that the agent has applied, one line each. */
  readonly applied: readonly string[];
  /** Keys whose changes need a restart. */
  readonly needRestart: readonly string[];
}

export function changesBetween(before: ConfigInUse, after: ConfigInUse): ConfigChanges {
  const old = effectiveSettings(before.config);
  const reloadable = new Set(settingRows.flatMap(([key, row]) => (row.isReloadable ? [key] : [])));
  const applied: string[] = [];
  // Addresses are not resolved on reload, so compare them as written.
  const needRestart: string[] = (['bind', 'advertise', 'interface'] as const).filter(
    (key) => (before.settings[key] || '') !== (after.settings[key] || ''),
  );
  for (const [key, value] of effectiveSettings(after.config)) {
    const was = old.get(key) ?? '';
    if (isDeepStrictEqual(plain(was), plain(value))) continue;
    if (reloadable.has(key)) applied.push(...describe(key, was, value));
    else needRestart.push(key);
  }
  return { applied: applied.map(printable), needRestart };
}

/** Removes prototypes, which isDeepStrictEqual compares. */
function plain(value: SettingValue): unknown {
  return JSON.parse(JSON.stringify(value));
}

function describe(key: string, was: SettingValue, now: SettingValue): string[] {
  if (isList(was) && isList(now)) return describeList(key, was, now);
  if (typeof was !== 'object' || typeof now !== 'object') return [`${key}: ${now} (was ${was})`];
  return describeTags(key, was as StringMap, now as StringMap);
}

type StringMap = Readonly<Record<string, string>>;

function describeTags(key: string, was: StringMap, now: StringMap): string[] {
  const set = Object.entries(now)
    .filter(([name, value]) => was[name] !== value)
    .map(([name, value]) => {
      const before = Object.hasOwn(was, name) ? ` (was ${was[name]})` : '';
      return `${key}: ${name}=${value}${before}`;
    });
  const gone = Object.keys(was).filter((name) => !Object.hasOwn(now, name));
  return [...set, ...gone.map((name) => `${key}: ${name} removed`)];
}

/** Describes the changes to a list, matching entries by their text or name. */
function describeList(
  key: string,
  was: readonly SettingValue[],
  now: readonly SettingValue[],
): string[] {
  const added = now.filter((entry) => !was.some((other) => labelOf(other) === labelOf(entry)));
  const gone = was.filter((entry) => !now.some((other) => labelOf(other) === labelOf(entry)));
  const changed = now.filter(
    (entry) =>
      !added.includes(entry) && !was.some((other) => isDeepStrictEqual(plain(other), plain(entry))),
  );
  const lines = [
    ...added.map((entry) => `${key}: ${labelOf(entry)} added`),
    ...changed.map((entry) => `${key}: ${labelOf(entry)} changed`),
    ...gone.map((entry) => `${key}: ${labelOf(entry)} removed`),
  ];
  return lines.length > 0 ? lines : [`${key}: order or number of entries changed`];
}

function labelOf(entry: SettingValue): string {
  if (typeof entry !== 'object' || isList(entry)) return String(entry);
  const { name, use } = entry as { readonly name?: SettingValue; readonly use?: SettingValue };
  return String(name ?? use);
}

function isList(value: SettingValue): value is readonly SettingValue[] {
  return Array.isArray(value);
}
