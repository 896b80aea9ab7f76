import { readListeners, readUserNames, type Listener as Socket } from '@tserf/agent/experimental';
import { sharedRead } from './shared-read.js';

export type Listener = Omit<Socket, 'inode'>;

/** The user of an app that tserf runs has this prefix, followed by the app's name. */
export const appUserPrefix = 'tserf-app-';

/** Returns the sockets that listen on a TCP port, on any address. Empty except on Linux. */
export async function listenersOn(port: number): Promise<Listener[]> {
  return (await allListeners()).filter((listener) => listener.port === port);
}

export const allListeners: () => Promise<readonly Listener[]> = sharedRead(() =>
  readListeners('tcp'),
);

/** Returns the names of the local users, by ID. systemd-sysusers creates those of apps locally. */
export const userNames: () => Promise<ReadonlyMap<string, string>> = sharedRead(readUserNames);
