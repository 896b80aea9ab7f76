import { closeSync, constants, existsSync, fstatSync, openSync, readdirSync } from 'node:fs';
import type { Socket } from 'node:net';
import { basename, dirname } from 'node:path';
import { privateDirOf, privateSocketNames } from '../wire/sockets.js';
import { dial } from './dial.js';
import { peerOwner } from './port-owner.js';

/** Linux's `O_PATH`, which Node.js has no constant for. It can refer to a socket file. */
const pathOnly = 0o10_000_000;

/**
 * For root on Linux, connects to the private socket of the user whose agent is at the other end of
 * `tcp`. That user gets nothing that the TCP connection wouldn't give them, and no other user's
 * socket is tried.
 */
export async function dialAsRoot(tcp: Socket, signal: AbortSignal): Promise<Socket | undefined> {
  if (process.platform !== 'linux' || process.geteuid?.() !== 0) return undefined;
  const names = privateSocketNames(tcp.remoteAddress ?? '', tcp.remotePort ?? 0);
  // Finding the owner is slow on a busy machine, and rarely needed.
  if (!anyUserHas(names)) return undefined;
  const owner = await peerOwner(tcp);
  if (typeof owner !== 'number') return undefined;
  for (const name of names) {
    // If that fails, the client stays on TCP, with its permissions.
    const socket = await dialOwned(`${privateDirOf(owner)}/${name}`, owner, signal).catch(
      () => undefined,
    );
    if (socket !== undefined) return socket;
  }
  return undefined;
}

function anyUserHas(names: readonly string[]): boolean {
  const prefix = privateDirOf('');
  const parent = dirname(prefix);
  try {
    return readdirSync(parent)
      .filter((dir) => dir.startsWith(basename(prefix)))
      .some((dir) => names.some((name) => existsSync(`${parent}/${dir}/${name}`)));
  } catch {
    // Without a readable /tmp, there are no such sockets.
    return false;
  }
}

/**
 * The user can replace the path at any time, for example with a link to a socket that only root may
 * open. So this checks an open file, and connects to that same file.
 */
async function dialOwned(path: string, owner: number, signal: AbortSignal) {
  const file = openSync(path, pathOnly | constants.O_NOFOLLOW);
  try {
    const stats = fstatSync(file);
    if (!stats.isSocket() || stats.uid !== owner) return undefined;
    return await dial(`/proc/self/fd/${file}`, signal);
  } finally {
    closeSync(file);
  }
}
