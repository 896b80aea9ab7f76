import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';

const interfaces = 'sys/class/net';

/** Names of the host sides of veth pairs, keyed by the MAC address of the container side. */
export type HostInterfaces = ReadonlyMap<string, string>;

/**
 * Finds the host side of each of a container's network interfaces, such as `vethe80e027`. The peer
 * index is read from the container's sysfs, so nothing has to run inside it. Returns `undefined` if
 * the process is on another machine or isn't accessible.
 */
export async function hostInterfaces(
  pid: number,
  containerId: string,
  root = '/',
): Promise<HostInterfaces | undefined> {
  if (!(await isProcessOf(pid, containerId, root))) return undefined;
  try {
    const names = new Map<string, string>();
    const own = join(root, interfaces);
    for (const name of await readdir(own)) {
      names.set(await readValue(join(own, name, 'ifindex')), name);
    }
    const found = new Map<string, string>();
    const inside = join(root, 'proc', String(pid), 'root', interfaces);
    for (const name of await readdir(inside)) {
      const host = names.get(await readValue(join(inside, name, 'iflink')));
      if (host?.startsWith('veth')) found.set(await readValue(join(inside, name, 'address')), host);
    }
    return found;
  } catch (error) {
    if (isInvisible(error)) return undefined;
    throw error;
  }
}

/** The traffic counters of a container's network interface since it started. */
export interface Traffic {
  readonly sentPackets: number;
  readonly sentBytes: number;
  readonly receivedPackets: number;
  readonly receivedBytes: number;
}

/**
 * Reads the counters from the host side of a veth pair. Returns `undefined` if it no longer exists.
 */
export async function readTraffic(veth: string, root = '/'): Promise<Traffic | undefined> {
  const read = async (counter: string) =>
    Number(await readValue(join(root, interfaces, veth, 'statistics', counter)));
  try {
    // The directions are swapped, because the host side receives what the container sends.
    return {
      sentPackets: await read('rx_packets'),
      sentBytes: await read('rx_bytes'),
      receivedPackets: await read('tx_packets'),
      receivedBytes: await read('tx_bytes'),
    };
  } catch (error) {
    if (isInvisible(error)) return undefined;
    throw error;
  }
}

/**
 * Whether `pid` belongs to the container on this machine. A remote engine's PIDs may match
 * unrelated local processes.
 */
export async function isProcessOf(pid: number, containerId: string, root = '/'): Promise<boolean> {
  try {
    const groups = await readFile(join(root, 'proc', String(pid), 'cgroup'), 'utf8');
    return groups.includes(containerId);
  } catch (error) {
    if (isInvisible(error)) return false;
    throw error;
  }
}

function isInvisible(error: unknown): boolean {
  const { code = '' } = error as NodeJS.ErrnoException;
  return ['ENOENT', 'EACCES', 'EPERM', 'ESRCH', 'ENOTDIR'].includes(code);
}

/**
 * Reads a sysfs value. Returns an empty string for entries such as `bonding_masters`, which are
 * files rather than directories.
 */
async function readValue(path: string): Promise<string> {
  try {
    return (await readFile(path, 'utf8')).trim();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOTDIR') return '';
    throw error;
  }
}

/** Whether this process can see an interface. In a container, it may not see those of the host. */
export function hasInterface(name: string | undefined): boolean {
  return existsSync(`/${interfaces}/${name}`);
}
