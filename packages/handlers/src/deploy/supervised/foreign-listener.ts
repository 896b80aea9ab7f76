import { readFile } from 'node:fs/promises';
import { listenersOn } from '../app/listeners.js';

/** Describes a process that listens on a port, and doesn't belong to the app's user. */
export async function foreignListener(app: string, port: number): Promise<string | undefined> {
  const listeners = await listenersOn(port);
  if (listeners.length === 0) return undefined;
  // The users of apps are local ones, because systemd-sysusers creates them.
  const users = (await readFile('/etc/passwd', 'utf8')).split('\n').map((line) => line.split(':'));
  const nameOf = (uid: number) => users.find(([, , id]) => id === String(uid))?.[0] ?? String(uid);
  const own = listeners.filter(({ uid }) => nameOf(uid) === `tserf-app-${app}`);
  // Others can then have the port only in an IP version that the app doesn't use. That must not let
  // them take the app out of its pools.
  if (own.some(({ isWildcard }) => isWildcard)) return undefined;
  const other = listeners.find((listener) => !own.includes(listener));
  return other && `a process of the user ${nameOf(other.uid)}`;
}
