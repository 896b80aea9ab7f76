import { existsSync } from 'node:fs';
import { isIPv4, type Socket } from 'node:net';
import { RpcError } from '../wire/rpc-error.js';

/**
 * Verifies who is listening on 127.0.0.1. While the service is stopped, any user can bind its port.
 * So if the service's directory exists, the peer must belong to that directory's owner, to root, or
 * to the current user. The check only works on Linux.
 *
 * Call it after the first reply, because the connection may have no owner until then.
 *
 * @throws {RpcError} If the peer belongs to another user.
 */
export async function checkPortOwner(socket: Socket, serviceSocketDir: string): Promise<void> {
  const address = `127.0.0.1:${socket.remotePort ?? 0}`;
  if (!existsSync(serviceSocketDir)) return;
  // Loaded lazily because most commands do not need it.
  const { stat } = await import('node:fs/promises');
  const service = await stat(serviceSocketDir).catch(() => undefined);
  if (service === undefined) return;
  const owner = await peerOwner(socket);
  if (owner === 'unsupported') return;
  if (owner !== 'unknown' && [0, service.uid, process.geteuid?.()].includes(owner)) return;
  throw new RpcError(
    'CONNECT_FAILED',
    `${address} belongs to ${owner === 'unknown' ? 'an unknown user' : `user ${owner}`}, not to the tserf service (if you trust that user, specify this address explicitly)`,
  );
}

/**
 * Returns the user who owns the other end of a connection within this machine. It asks about the
 * established connection rather than the listening socket, because the port may have changed hands.
 */
export async function peerOwner(socket: Socket): Promise<number | 'unknown' | 'unsupported'> {
  const peer = endpoint(socket.remoteAddress, socket.remotePort);
  const own = endpoint(socket.localAddress, socket.localPort);
  const row = new RegExp(`${peer} ${own} 01 \\S+ \\S+ \\S+ +(\\d+)`);
  const { readFile } = await import('node:fs/promises');
  // Only a system without the table is exempt. One that can't be read lists nobody.
  const tableOf = (name: string) =>
    readFile(`/proc/net/${name}`, 'latin1').catch(({ code }) =>
      code === 'ENOENT' ? undefined : '',
    );
  const table = await tableOf('tcp');
  if (table === undefined) return 'unsupported';
  const [, owner] = row.exec(table) ?? row.exec((await tableOf('tcp6')) ?? '') ?? [];
  return owner === undefined ? 'unknown' : Number(owner);
}

/**
 * Matches an IPv4 address in either byte order, including at the end of an IPv6 address. Any other
 * address is taken for `::1`.
 */
function endpoint(address = '', port = 0): string {
  const isV4 = isIPv4(address);
  const bytes = (isV4 ? address : '0.0.0.1').split('.').map((byte) => hex(Number(byte), 2));
  const word = `(?:${bytes.join('')}|${bytes.reverse().join('')})`;
  return `${isV4 ? '\\w*' : '0{24}'}${word}:${hex(port, 4)}`;
}

const hex = (value: number, digits: number) =>
  value.toString(16).toUpperCase().padStart(digits, '0');
