import { type FileHandle, open, readFile } from 'node:fs/promises';
import { sharedRead } from './shared-read.js';
import { unlessMissing } from './unless-missing.js';

/** The state `TCP_LISTEN`, as proc_net(5) prints it. */
const listening = '0A';

/** The user of an app that tserf runs has this prefix, followed by the app's name. */
export const appUserPrefix = 'tserf-app-';

export interface Listener {
  /** In hexadecimal, as proc_net(5) prints it. */
  readonly address: string;
  readonly port: number;
  /** The name of a local user, or else the ID. systemd-sysusers creates those of apps locally. */
  readonly user: string;
  /** Whether its address is `0.0.0.0` or `::`. */
  readonly isWildcard: boolean;
}

/** Returns the sockets that listen on a TCP port, on any address. Empty except on Linux. */
export async function listenersOn(port: number): Promise<Listener[]> {
  return (await allListeners()).filter((listener) => listener.port === port);
}

export const allListeners: () => Promise<readonly Listener[]> = sharedRead(readListeners);

async function readListeners(): Promise<Listener[]> {
  const listeners: Listener[] = [];
  const names = await readUserNames();
  for (const table of ['tcp', 'tcp6']) {
    const file = await unlessMissing(open(`/proc/self/net/${table}`));
    if (file === undefined) continue;
    try {
      for await (const line of linesOf(file)) {
        const [slot, local = '', , state, , , , uid = ''] = line.trim().split(/\s+/);
        if (slot === 'sl') continue;
        // Listeners come first, and a busy server has a great many connections after them.
        if (state !== listening) break;
        const [address = '', port = ''] = local.split(':');
        listeners.push({
          address,
          port: Number.parseInt(port, 16),
          user: names.get(uid) ?? uid,
          isWildcard: /^0+$/.test(address),
        });
      }
    } finally {
      await file.close();
    }
  }
  return listeners;
}

/** Returns the names of the local users, by ID. */
export const userNames: () => Promise<ReadonlyMap<string, string>> = sharedRead(readUserNames);

async function readUserNames(): Promise<ReadonlyMap<string, string>> {
  const text = (await unlessMissing(readFile('/etc/passwd', 'utf8'))) ?? '';
  const users = text.split('\n').map((line) => line.split(':'));
  return new Map(users.map(([name = '', , uid = '']) => [uid, name]));
}

/** Unlike `readLines`, it doesn't read ahead, which makes the kernel scan more connections. */
async function* linesOf(file: FileHandle): AsyncGenerator<string> {
  const buffer = Buffer.alloc(4_096);
  let rest = '';
  for (;;) {
    const { bytesRead } = await file.read({ buffer });
    if (bytesRead === 0) return;
    const lines = (rest + buffer.toString('latin1', 0, bytesRead)).split('\n');
    rest = lines.pop() ?? '';
    yield* lines;
  }
}
