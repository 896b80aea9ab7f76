import { realpath, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { escapeCredentials } from '../../http-client/url-credentials.js';
import { secretKeysIn } from '../../node/provider-address.js';
import { type Settings, settingRows } from './agent-config.js';

/**
 * Matches the names of options that probably hold secrets. Plugins don't mark their secrets, so the
 * name is the only clue.
 */
const secretOption = /token|secret|password|authorization|api.?key|webhook|slack|discord|ntfy/i;
const urlWithPassword = /:\/\/[^/@\s]*:[^/@\s]+@/;

/** Warns if a configuration file or its keyring file contains secrets and is world-readable. */
export async function exposedSecrets(file: string, settings: Settings): Promise<string[]> {
  const files = new Map([[file, secretsIn(settings).join(', ')]]);
  if (settings.keyring_file) files.set(settings.keyring_file, 'the keys');
  const warnings: string[] = [];
  for (const [path, secrets] of files)
    if (secrets !== '' && (await isPublic(path).catch(() => false)))
      warnings.push(
        `Warning: every user on this machine can read ${secrets} (run: chmod o= ${path})`,
      );
  return warnings;
}

/** Returns the quoted names of the settings that probably hold secrets. */
export function secretsIn(settings: Settings): string[] {
  const { start_join = [], retry_join = [], handlers = [] } = settings;
  return [
    ...settingRows.flatMap(([key, { isSecret }]) => (isSecret && settings[key] ? [key] : [])),
    ...new Set([...start_join, ...retry_join].flatMap(secretKeysIn)),
    ...handlers.flatMap((handler, index) => secretOptions(handler.with, `handlers[${index}].with`)),
  ].map((key) => `'${key}'`);
}

function secretOptions(value: unknown, path: string): string[] {
  if (typeof value === 'string')
    return urlWithPassword.test(escapeCredentials(value) ?? value) ? [path] : [];
  return Object.entries(value ?? {}).flatMap(([key, inner]) =>
    // Skip keys that are file paths, such as those of the config-push plugin.
    secretOption.test(key) && !key.includes('/') && typeof inner !== 'boolean'
      ? [`${path}.${key}`]
      : secretOptions(inner, `${path}.${key}`),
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
