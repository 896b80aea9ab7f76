import { existsSync, lstatSync, readlinkSync } from 'node:fs';
import { isIP } from 'node:net';

/** Where the systemd unit of tserf has its socket. Only root can create this directory, and it stays when the service stops. */
export const serviceSocketDir = '/run/tserf';
const serviceSocket = `${serviceSocketDir}/rpc.sock`;

export const defaultAddress = '127.0.0.1:7373';

export const isSocketPath = (address: string): boolean => /^\.{0,2}\//.test(address);

/**
 * The directories for the sockets of agents that this user has started by hand. Unlike $XDG_RUNTIME_DIR, the first is the same in cron
 * jobs, and outlasts a login. Another user can take its name, so there is a second one. None on Windows.
 */
export function privateDirs(): string[] {
  const user = process.geteuid?.();
  if (user === undefined) return [];
  const home = process.env['HOME'];
  return [`/tmp/tserf-${user}`, ...(home ? [`${home}/.tserf-sockets`] : [])];
}

/** Whether no other user can have put something into this directory. A symbolic link does not count. */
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

/** In each network namespace, the same address is another agent. */
function networkNamespace(): string {
  try {
    return readlinkSync('/proc/self/ns/net').replace(/\D/g, '');
  } catch {
    return '0';
  }
}

/**
 * The sockets to try before TCP. The socket of the service only counts when no address is given: any address can be a tunnel to
 * another machine.
 */
export function socketsFor(address: string | undefined): string[] {
  const [, given = '', port = '7373'] =
    /^(\[.*\]|[^:]*)(?::(\d+))?$/.exec(address ?? defaultAddress) ?? [];
  const host = given === 'localhost' ? '127.0.0.1' : given.replace(/^\[|\]$/g, '');
  if (!isIP(host) || process.platform === 'win32') return [];
  const wildcards = host.startsWith('127.') ? ['0.0.0.0', '::'] : host === '::1' ? ['::'] : [];
  const own = privateDirs()
    .filter(isPrivateDir)
    .flatMap((dir) =>
      [host, ...wildcards].map((each) => `${dir}/${privateSocketName(each, Number(port))}`),
    );
  return [...own, ...(address === undefined ? [serviceSocket] : [])].filter(existsSync);
}
