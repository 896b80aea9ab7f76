import { open } from 'node:fs/promises';
import { unlessMissing } from '../../shared/unless-missing.js';

/** The state `TCP_LISTEN`, as proc_net(5) prints it. */
const listening = '0A';

interface Listener {
  readonly uid: number;
  /** Whether its address is `0.0.0.0` or `::`. */
  readonly isWildcard: boolean;
}

/** Returns the sockets that listen on a TCP port, on any address. Empty except on Linux. */
export async function listenersOn(port: number): Promise<Listener[]> {
  const listeners: Listener[] = [];
  for (const table of ['tcp', 'tcp6']) {
    const file = await unlessMissing(open(`/proc/self/net/${table}`));
    if (file === undefined) continue;
    try {
      for await (const line of file.readLines()) {
        const [slot, local = '', , state, , , , uid] = line.trim().split(/\s+/);
        if (slot === 'sl') continue;
        // Listeners come first, and a busy server has a great many connections after them.
        if (state !== listening) break;
        if (Number.parseInt(local.slice(-4), 16) === port)
          listeners.push({ uid: Number(uid), isWildcard: /^0+:/.test(local) });
      }
    } finally {
      await file.close();
    }
  }
  return listeners;
}
