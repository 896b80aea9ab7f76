import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo, Server } from 'node:net';
import { joinHostPort, parsePort, splitHostPort } from '@tserf/core/internal';
import type { Log } from '../system/log/log-record.js';
import { RareLog } from '../system/log/rare-log.js';
import { Connections } from './connections.js';

/** Opens an HTTP server with limited connections. The result has the port that was bound. */
export async function openListener(configured: string, log: Log) {
  const server = createServer({ requestTimeout: 10_000, connectionsCheckingInterval: 10_000 });
  const connections = new Connections();
  server.on('connection', (socket) => connections.add(socket));
  const wanted = splitHostPort(configured);
  await once(server.listen(parsePort(wanted.port), wanted.host || undefined), 'listening');
  logAcceptErrors(server, log);
  const { address: host, port } = server.address() as AddressInfo;
  return { server, connections, host, port, address: joinHostPort(host, port) };
}

/**
 * Logs failures to accept a connection, which happen when file descriptors run out, for example.
 * Without a listener, they would crash the agent.
 */
export function logAcceptErrors(server: Server, log: Log): void {
  const rareLog = new RareLog(log);
  server.on('error', ({ message }) =>
    rareLog.write('ERR', `agent.http: Cannot accept a connection: ${message}`),
  );
}
