import type { Server } from 'node:net';
import type { Log } from '../system/log/log-record.js';
import { RareLog } from '../system/log/rare-log.js';

/**
 * Logs failures to accept a connection, which happen when file descriptors run out, for example.
 * Without a listener, they would crash the agent.
 */
export function logAcceptErrors(agent: { readonly log: Log }, server: Server): void {
  const log = new RareLog((level, text) => agent.log(level, text));
  server.on('error', ({ message }) =>
    log.write('ERR', `agent.http: Cannot accept a connection: ${message}`),
  );
}
