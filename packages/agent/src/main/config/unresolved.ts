// Commands run outside the agent's environment, so some references have no value for them. Such a
// reference stands for a valid value, and everything around it is checked as usual.
import { createHash } from 'node:crypto';
import { ConfigError } from '../../config/config-error.js';
import { diagnosticOf, mergeLayers, referencesOf, sourceOf } from '../../config/layers.js';
import { placeText } from '../../config/origin.js';
import { referenceOf, referencesIn } from '../../config/references.js';
import type { SettingPath } from '../../config/setting.js';
import type { Reference } from '../../config/source-tree.js';
import { type Settings, type SettingsLayer, settingsByKey } from './agent-config.js';

/** Describes the unresolved references of a file, one line each. */
export function unresolvedIn(
  { file }: SettingsLayer,
  outcome: string,
  unneeded?: ReadonlySet<Reference>,
): string[] {
  if (file === undefined) return [];
  return referencesIn(file.root).flatMap((reference) =>
    reference.type === 'unresolved' && !unneeded?.has(reference)
      ? [`${placeText(file.path, reference.at)}: ${reference.text} ${outcome}: ${reference.reason}`]
      : [],
  );
}

/** Returns a string that the file's schema accepts at this path, in place of a reference's value. */
export function standInFor(path: readonly string[], text: string): string {
  const [key = '', , inner = ''] = path;
  const isDuration = ['every', 'timeout', 'retry'].includes(inner);
  if (isDuration || settingsByKey.get(key)?.type === 'duration') return '1m';
  if (inner === 'on') return '*';
  if (inner === 'permissions') return 'read';
  return inner === 'sha256' ? createHash('sha256').update(text).digest('hex') : text;
}

/** Whether an error is only about the stand-in for an unresolved reference. */
export function isAboutStandIn(
  { code, path, otherPath, message }: ConfigError,
  layers: readonly SettingsLayer[],
): boolean {
  // An unknown key or a wrong type is an error for any string.
  if (code === 'BAD_FILE') return false;
  return (
    [path, otherPath].some(
      (each) => each && referenceOf(sourceOf(layers, each))?.type === 'unresolved',
    ) ||
    referencesOf(layers).some(({ type, text }) => type === 'unresolved' && message.includes(text))
  );
}

/** Whether a plugin's error is about a group of options that includes an unresolved reference. */
export function mayBeAboutStandIn(
  { code, path }: ConfigError,
  layers: readonly SettingsLayer[],
): boolean {
  return code === 'BAD_VALUE' && path?.[2] === 'with' && hasUnresolved(layers, path);
}

/** Merges the settings, without those addresses and metadata paths that cannot be looked up. */
export function knownSettings(layers: readonly SettingsLayer[]): Settings {
  const known = Object.entries(mergeLayers(layers)).filter(
    ([key, value]) => Array.isArray(value) || !hasUnresolved(layers, [key]),
  );
  return Object.fromEntries(known);
}

/**
 * For a command that acts on some settings without resolving references.
 *
 * @param reader The command, as the error names it.
 * @throws {ConfigError} If one of these settings is or contains a reference.
 */
export function requireLiterals(
  layers: readonly SettingsLayer[],
  paths: readonly SettingPath[],
  reader: string,
): void {
  const path = paths.find((each) => referencesIn(sourceOf(layers, each)).length > 0);
  if (path === undefined) return;
  const key = path.join('.').replaceAll(/\.(\d+)/g, '[$1]');
  const message = `'${key}' must be a literal, because ${reader} reads it and resolves no references`;
  const error = new ConfigError('BAD_VALUE', message, { path });
  throw new ConfigError(error.code, diagnosticOf(error, layers), { path });
}

export function hasUnresolved(layers: readonly SettingsLayer[], path: SettingPath): boolean {
  return referencesIn(sourceOf(layers, path)).some(({ type }) => type === 'unresolved');
}
