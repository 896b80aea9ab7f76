// The agent detects an app on another app's port, but can't prevent it. `SocketBindDeny=` would,
// but Debian 12 builds systemd without BPF, which that needs. Socket activation doesn't work for an
// app that just listens on $PORT.

import { createMutex } from '@tserf/agent/experimental';
import { allListeners, appUserPrefix, type Listener, listenersOn } from '../shared/listeners.js';

/** Caddy reaches this node's own apps here, so they need not listen anywhere else. */
export const localHost = '127.0.0.1';

/** The addresses that accept connections to `localHost`. Linux prefers the later ones. */
const matchingAddresses = [
  '00000000000000000000000000000000', // ::
  '0000000000000000FFFF000000000000', // ::ffff:0.0.0.0
  '00000000', // 0.0.0.0
  '0000000000000000FFFF00000100007F', // ::ffff:127.0.0.1
  '0100007F', // 127.0.0.1
];

/** Whether anything listens on a port of `localHost`. Always false except on Linux. */
export async function hasLocalListener(port: number): Promise<boolean> {
  return (await listenersOn(port)).some(({ address }) => matchingAddresses.includes(address));
}

/**
 * Knows which app listens on each of this node's ports. Apps share the network, so one of them can
 * take the port of another that has stopped.
 */
export class LocalPorts {
  /** Maps a service to the app that may listen on its port, unless their names are the same. */
  readonly #owners: ReadonlyMap<string, string>;
  readonly #read: () => Promise<readonly Listener[]>;
  readonly #exclusively = createMutex();
  /** An entry stays until someone else listens there, or an app could hide between two updates. */
  readonly #apps = new Map<number, string>();

  constructor(
    owners: Readonly<Record<string, string>> = {},
    read: () => Promise<readonly Listener[]> = allListeners,
  ) {
    this.#owners = new Map(Object.entries(owners));
    this.#read = read;
  }

  /** Returns the app that was last seen on a port, unless it owns the service. */
  intruderOn(port: number, service: string): string | undefined {
    const app = this.#apps.get(port);
    return app === (this.#owners.get(service) ?? service) ? undefined : app;
  }

  update(): Promise<void> {
    const rankOf = ({ address }: Listener) => matchingAddresses.indexOf(address);
    return this.#exclusively(async () => {
      const listeners = (await this.#read()).filter((listener) => rankOf(listener) >= 0);
      for (const { port, user } of listeners.sort((one, other) => rankOf(one) - rankOf(other))) {
        if (user.startsWith(appUserPrefix)) this.#apps.set(port, user.slice(appUserPrefix.length));
        else this.#apps.delete(port);
      }
    });
  }
}
