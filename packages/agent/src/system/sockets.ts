// The sockets of this machine, from proc_net(5). There are none except on Linux.

import { type FileHandle, open, readFile } from 'node:fs/promises';
import { errorCode } from '@tserf/core/internal';

/** `TCP_LISTEN`, and `TCP_CLOSE`, which is the state of a UDP socket without a peer. */
const listeningStates = { tcp: '0A', udp: '07' };

export interface Listener {
  /** In hexadecimal, as proc_net(5) prints it. */
  readonly address: string;
  readonly port: number;
  /** The name of a local user, or else the ID. */
  readonly user: string;
  /** Whether its address is `0.0.0.0` or `::`. */
  readonly isWildcard: boolean;
  readonly inode: string;
}

/** Returns the sockets that wait for connections or packets, on any address. */
export async function readListeners(protocol: 'tcp' | 'udp'): Promise<Listener[]> {
  const listeners: Listener[] = [];
  const names = await readUserNames();
  for (const table of [protocol, `${protocol}6`]) {
    const file = await open(`/proc/self/net/${table}`).catch(ignoreMissing);
    if (file === undefined) continue;
    try {
      for await (const line of linesOf(file)) {
        const [slot, local = '', , state, , , , uid = '', , inode = ''] = line.trim().split(/\s+/);
        if (slot === 'sl') continue;
        if (state !== listeningStates[protocol]) {
          // TCP's listeners come first, and a busy server has a great many connections after them.
          if (protocol === 'tcp') break;
          continue;
        }
        const [address = '', port = ''] = local.split(':');
        listeners.push({
          address,
          port: Number.parseInt(port, 16),
          user: names.get(uid) ?? uid,
          isWildcard: /^0+$/.test(address),
          inode,
        });
      }
    } finally {
      await file.close();
    }
  }
  return listeners;
}

/** Returns the names of the local users, by ID. */
export async function readUserNames(): Promise<ReadonlyMap<string, string>> {
  const text = (await readFile('/etc/passwd', 'utf8').catch(ignoreMissing)) ?? '';
  const users = text.split('\n').map((line) => line.split(':'));
  return new Map(users.map(([name = '', , uid = '']) => [uid, name]));
}

function ignoreMissing(error: unknown): undefined {
  if (errorCode(error) !== 'ENOENT') throw error;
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
