import { existsSync } from 'node:fs';
import type { Socket } from 'node:net';
import { RpcError } from '../wire/rpc-error.js';

/**
 * While the service is stopped, any user can listen on its port. So if the directory of the service exists, the other end of this
 * connection to 127.0.0.1 must belong to the owner of that directory, to root, or to this user. Only Linux can tell.
 *
 * Call it after the first reply: until then, the connection may have no owner.
 *
 * @throws {RpcError}
 */
export async function checkPortOwner(socket: Socket, serviceSocketDir: string): Promise<void> {
  const { remotePort = 0, localPort = 0 } = socket;
  if (!existsSync(serviceSocketDir)) return;
  // Most commands do not need this module.
  const { readFile, stat } = await import('node:fs/promises');
  const tableOf = (name: string) => readFile(`/proc/net/${name}`, 'latin1').catch(() => undefined);
  const service = await stat(serviceSocketDir).catch(() => undefined);
  if (service === undefined) return;
  // The established connection counts: by now, the real agent may be the listener again.
  const row = new RegExp(`${end(remotePort)} ${end(localPort)} 01 \\S+ \\S+ \\S+ +(\\d+)`);
  const table = await tableOf('tcp');
  if (table === undefined) return;
  const [, owner] = row.exec(table) ?? row.exec((await tableOf('tcp6')) ?? '') ?? [];
  if ([0, service.uid, process.geteuid?.()].includes(Number(owner))) return;
  const address = `127.0.0.1:${remotePort}`;
  throw new RpcError(
    'CONNECT_FAILED',
    `${address} belongs to ${owner ? `user ${owner}` : 'an unknown user'}, not to the service tserf (if you trust that user, give this address explicitly)`,
  );
}

/** 127.0.0.1 in either byte order, also as the end of an IPv6 address. */
const end = (port: number) =>
  `\\w*(?:0100007F|7F000001):${port.toString(16).toUpperCase().padStart(4, '0')}`;
