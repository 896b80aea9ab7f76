import { readFile } from 'node:fs/promises';
import { listenersOn } from '../app/listeners.js';

/** Describes a process that listens on a port, and doesn't belong to the app's user. */
export async function foreignListener(app: string, port: number): Promise<string | undefined> {
  const listeners = await listenersOn(port);
  if (listeners.length === 0) return undefined;
  // The users of apps are local ones, because systemd-sysusers creates them.
  const users = (await readFile('/etc/passwd', 'utf8')).split('\n').map((line) => line.split(':'));
  const other = listeners
    .map((uid) => users.find(([, , id]) => id === String(uid))?.[0] ?? String(uid))
    .find((name) => name !== `tserf-app-${app}`);
  return other && `a process of the user ${other}`;
}
