// A private socket is named after the TCP address, so the user who started an agent keeps full
// permissions with the usual -rpc-addr. The client doesn't ask the agent for the path, because
// through a tunnel, that path would lead to a different agent on the client's own machine.

import { existsSync, lstatSync, readlinkSync } from 'node:fs';
import { isIP } from 'node:net';

/**
 * The socket directory of tserf's systemd unit. Only root can create it, and it persists when the
 * service stops.
 */
export const serviceSocketDir = '/run/tserf';
const serviceSocket = `${serviceSocketDir}/rpc.sock`;

export const defaultAddress = '127.0.0.1:7373';

/** Whether an RPC address is a socket path, which starts with `/`, `./` or `../`. */
export const isSocketPath = (address: string): boolean => /^\.{0,2}\//.test(address);

/**
 * Returns the socket directories for agents that the current user started manually. Unlike
 * $XDG_RUNTIME_DIR, the first directory is the same in cron jobs and survives a logout. The second
 * is a fallback in case another user has already created the first. Empty on Windows.
 */
export function privateDirs(): string[] {
  const user = process.geteuid?.();
  if (user === undefined) return [];
  const home = process.env['HOME'];
  return [privateDirOf(user), ...(home ? [`${home}/.tserf-sockets`] : [])];
}

/** The first of the `privateDirs` of the user with this ID. */
export const privateDirOf = (user: number | string): string => `/tmp/tserf-${user}`;

/** Whether only the current user can access this directory. Symbolic links are rejected. */
export function isPrivateDir(dir: string): boolean {
  try {
    const found = lstatSync(dir);
    return found.isDirectory() && found.uid === process.geteuid?.() && (found.mode & 0o077) === 0;
  } catch {
    return false;
  }
}

/** The name of the private socket of the agent that listens at this IP address and port. */
export function privateSocketName(host: string, port: number): string {
  return `${networkNamespace()}-${host}-${port}.sock`;
}

/** The names that the private socket can have if a client reaches the agent at this address. */
export function privateSocketNames(host: string, port: number): string[] {
  const wildcards = host.startsWith('127.') ? ['0.0.0.0', '::'] : host === '::1' ? ['::'] : [];
  return [host, ...wildcards].map((each) => privateSocketName(each, port));
}

/**
 * Identifies the current network namespace, because the same address refers to a different agent in
 * each one.
 */
function networkNamespace(): string {
  try {
    return readlinkSync('/proc/self/ns/net').replace(/\D/g, '');
  } catch {
    return '0';
  }
}

/**
 * The sockets to try before TCP. The service's socket is only used if no address is given, because
 * any address could be a tunnel to another machine.
 */
export function socketsFor(address: string | undefined): string[] {
  const [, given = '', port = '7373'] =
    /^(\[.*\]|[^:]*)(?::(\d+))?$/.exec(address ?? defaultAddress) ?? [];
  const host = given === 'localhost' ? '127.0.0.1' : given.replace(/^\[|\]$/g, '');
  if (!isIP(host) || process.platform === 'win32') return [];
  const own = privateDirs()
    .filter(isPrivateDir)
    .flatMap((dir) => privateSocketNames(host, Number(port)).map((name) => `${dir}/${name}`));
  return [...own, ...(address === undefined ? [serviceSocket] : [])].filter(existsSync);
}
