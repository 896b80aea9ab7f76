import { existsSync } from 'node:fs';
import type { Socket } from 'node:net';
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
  const { remotePort = 0, localPort = 0 } = socket;
  if (!existsSync(serviceSocketDir)) return;
  // Loaded lazily because most commands do not need it.
  const { readFile, stat } = await import('node:fs/promises');
  const tableOf = (name: string) => readFile(`/proc/net/${name}`, 'latin1').catch(() => undefined);
  const service = await stat(serviceSocketDir).catch(() => undefined);
  if (service === undefined) return;
  // Check the owner of the established connection rather than of the listening socket, because the
  // real agent may have taken the port back by now.
  const row = new RegExp(
    `${endpoint(remotePort)} ${endpoint(localPort)} 01 \\S+ \\S+ \\S+ +(\\d+)`,
  );
  const table = await tableOf('tcp');
  if (table === undefined) return;
  const [, owner] = row.exec(table) ?? row.exec((await tableOf('tcp6')) ?? '') ?? [];
  if ([0, service.uid, process.geteuid?.()].includes(Number(owner))) return;
  const address = `127.0.0.1:${remotePort}`;
  throw new RpcError(
    'CONNECT_FAILED',
    `${address} belongs to ${owner ? `user ${owner}` : 'an unknown user'}, not to the tserf service (if you trust that user, specify this address explicitly)`,
  );
}

/** Matches 127.0.0.1 in either byte order, including at the end of an IPv6 address. */
const endpoint = (port: number) =>
  `\\w*(?:0100007F|7F000001):${port.toString(16).toUpperCase().padStart(4, '0')}`;
