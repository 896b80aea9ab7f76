import { appUserPrefix, listenersOn } from '../../shared/listeners.js';

/** Describes a process that listens on a port, and doesn't belong to the app's user. */
export async function foreignListener(app: string, port: number): Promise<string | undefined> {
  const listeners = await listenersOn(port);
  const own = listeners.filter(({ user }) => user === appUserPrefix + app);
  // Others can then have the port only in an IP version that the app doesn't use. That must not let
  // them take the app out of its pools.
  if (own.some(({ isWildcard }) => isWildcard)) return undefined;
  const other = listeners.find((listener) => !own.includes(listener));
  return other && `a process of the user ${other.user}`;
}
