import { realpath, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { mergeLayers, sourceOf } from '../../config/layers.js';
import { referencesIn } from '../../config/references.js';
import type { SettingPath } from '../../config/setting.js';
import { escapeCredentials } from '../../http-client/url-credentials.js';
import { secretKeysIn } from '../../node/provider-address.js';
import { type SettingsLayer, settingRows } from './agent-config.js';

/**
 * Matches the names of options that probably hold secrets. Plugins don't mark their secrets, so the
 * name is the only clue.
 */
export const secretOption =
  /token|secret|password|authorization|api.?key|webhook|slack|discord|ntfy/i;
const urlWithPassword = /:\/\/[^/@\s]*:[^/@\s]+@/;

/** Warns if a configuration file or its keyring file contains secrets and is world-readable. */
export async function exposedSecrets(file: string, layer: SettingsLayer): Promise<string[]> {
  const { settings } = layer;
  const files = new Map([[file, secretsIn([layer]).join(', ')]]);
  if (settings.keyring_file) files.set(settings.keyring_file, 'the keys');
  const warnings: string[] = [];
  for (const [path, secrets] of files)
    if (secrets !== '' && (await isPublic(path).catch(() => false)))
      warnings.push(
        `Warning: every user on this machine can read ${secrets} (run: chmod o= ${path})`,
      );
  return warnings;
}

/** Returns the quoted names of the settings that probably hold secrets, other than by reference. */
export function secretsIn(layers: readonly SettingsLayer[]): string[] {
  const settings = mergeLayers(layers);
  const isLiteral = (...path: SettingPath) => referencesIn(sourceOf(layers, path)).length === 0;
  const joins = (['start_join', 'retry_join'] as const).flatMap((key) =>
    (settings[key] ?? []).filter((_, index) => isLiteral(key, String(index))),
  );
  const options = (settings.handlers ?? []).flatMap((handler, index) =>
    secretOptions(handler.with, ['with'])
      .filter((path) => isLiteral('handlers', String(index), ...path))
      .map((path) => `handlers[${index}].${path.join('.')}`),
  );
  return [
    ...settingRows.flatMap(([key, { isSecret }]) =>
      isSecret && settings[key] && isLiteral(key) ? [key] : [],
    ),
    ...new Set(joins.flatMap(secretKeysIn)),
    ...options,
  ].map((key) => `'${key}'`);
}

function secretOptions(value: unknown, path: readonly string[]): (readonly string[])[] {
  if (typeof value === 'string')
    return urlWithPassword.test(escapeCredentials(value) ?? value) ? [path] : [];
  return Object.entries(value ?? {}).flatMap(([key, inner]) =>
    // Skip keys that are file paths, such as those of the config-push plugin.
    secretOption.test(key) && !key.includes('/') && typeof inner !== 'boolean'
      ? [[...path, key]]
      : secretOptions(inner, [...path, key]),
  );
}

/** A file is world-readable only if others can also traverse every parent directory. */
async function isPublic(file: string): Promise<boolean> {
  let path = await realpath(file);
  if (process.platform === 'win32' || !((await stat(path)).mode & 0o004)) return false;
  while (path !== dirname(path)) {
    path = dirname(path);
    if (!((await stat(path)).mode & 0o001)) return false;
  }
  return true;
}
