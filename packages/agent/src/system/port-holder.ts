import { readdir, readFile, readlink } from 'node:fs/promises';
import { isIPv4 } from 'node:net';
import { errorCode, printable } from '@tserf/core/internal';
import { type Listener, readListeners } from './sockets.js';

/**
 * Returns the remedy for a failure to listen, if its cause is that the port is taken.
 *
 * @param setting The setting that chooses the port.
 */
export async function takenPortRemedy(error: unknown, setting: string) {
  for (let next = error; next instanceof Error; next = next.cause) {
    if (errorCode(next) !== 'EADDRINUSE') continue;
    const { address: host = '', port = 0 } = next as { address?: string; port?: number };
    return portRemedy({ host, port }, setting);
  }
  return undefined;
}

/** Says who has a port that the agent needs, and what to do. Never rejects. */
export async function portRemedy(
  { host, port }: { readonly host: string; readonly port: number },
  setting: string,
  protocols: readonly ('tcp' | 'udp')[] = ['tcp'],
): Promise<string> {
  const remedy = `stop it, or choose another port with ${setting}`;
  const listeners = await Promise.all(protocols.map(readListeners)).catch(() => []);
  const holder = listeners.flat().find((each) => each.port === port && overlaps(each, host));
  if (holder === undefined) return `another process has this port: ${remedy}`;
  const user = `the user ${printable(holder.user)}`;
  const process = await processWith(holder);
  return process === undefined
    ? `a process of ${user} has this port: find it with "sudo ss -tulpn sport = :${port}" and ${remedy}`
    : `${process} of ${user} has this port: ${remedy}`;
}

function overlaps({ address, isWildcard }: Listener, host: string): boolean {
  if (isWildcard || ['', '0.0.0.0', '::'].includes(host)) return true;
  if (!isIPv4(host)) return address.length > 8;
  // The kernel prints the bytes of an IPv4 address as a little-endian number.
  const bytes = Buffer.from(host.split('.').map(Number)).reverse();
  return address.endsWith(bytes.toString('hex').toUpperCase());
}

/** Only root can see the sockets of another user's processes. */
async function processWith({ inode }: Listener): Promise<string | undefined> {
  const namesIn = (dir: string) => readdir(dir).catch(() => []);
  for (const pid of (await namesIn('/proc')).filter((name) => /^\d+$/.test(name))) {
    const files = (await namesIn(`/proc/${pid}/fd`)).map((fd) =>
      readlink(`/proc/${pid}/fd/${fd}`).catch(() => ''),
    );
    if (!(await Promise.all(files)).includes(`socket:[${inode}]`)) continue;
    const name = await readFile(`/proc/${pid}/comm`, 'utf8').catch(() => '');
    return `the process ${pid}, '${printable(name.trim())}',`;
  }
  return undefined;
}
