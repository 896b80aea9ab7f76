import { chown, mkdir, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { AgentConfig } from '@tserf/agent';
import { docsLink, errorCode } from '@tserf/core/internal';
import { asUser, type ServiceUser } from './service-user.js';

/**
 * Returns the agent's primary key in base64. The key is always current, because the agent updates
 * its keyring file on every rotation.
 */
export async function primaryKey(
  { keyringFile, encryptionKey }: AgentConfig,
  user: ServiceUser | undefined,
): Promise<string | undefined> {
  if (!keyringFile) return encryptionKey;
  const { readKeyringFile } = await import('@tserf/agent');
  const [primary] = (await asUser(user, () => readKeyringFile(keyringFile))).keys;
  return primary && Buffer.from(primary).toString('base64');
}

/** Whether a keyring file doesn't exist, as opposed to being unreadable. */
export function isKeyringLost(path: string, user: ServiceUser | undefined): Promise<boolean> {
  return asUser(user, () => stat(path)).then(
    () => false,
    (error) => errorCode(error) === 'ENOENT',
  );
}

/** Says what to do about a member whose keyring is missing from `dir`. */
export function lostStateText(dir: string): string {
  return `this member's state is gone: ${dir} has no keyring. Restore that directory from a backup, or rejoin with the command that "tserf init" prints on another member (see ${docsLink('guides/backup.md#the-state-is-gone')})`;
}

/** Replaces a keyring file with one that contains only this key. */
export async function writeKeyring(
  path: string,
  key: string,
  user: ServiceUser | undefined,
): Promise<void> {
  // Importing this from the core would add it to the chunk that every command loads.
  const { replaceFile } = await import('@tserf/agent/plugin');
  await asUser(user, () => replaceFile(path, JSON.stringify([key]), 0o600));
}

/**
 * Writes the initial keyring file. Also creates its directory, because systemd does so only when
 * the service first starts.
 */
export async function createKeyring(
  path: string,
  key: string,
  user: ServiceUser | undefined,
): Promise<void> {
  const dir = dirname(path);
  const isNew = await mkdir(dir, { recursive: true, mode: 0o700 });
  if (isNew && user) await chown(dir, user.uid, user.gid);
  await writeKeyring(path, key, user);
}
