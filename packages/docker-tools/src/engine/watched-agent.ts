import { Agent } from 'node:http';
import { Agent as TlsAgent } from 'node:https';
import type { Duplex } from 'node:stream';
import { OperationError } from '@tserf/core/internal';
import { statusOf } from './engine-error.js';

/** How often to ping an engine while requests are in flight. */
const defaultIntervalMs = 15_000;

/**
 * Creates the HTTP agent for engine requests. Some requests, such as image pulls, take a long time,
 * so there is no deadline. Instead, `ping` is called periodically, and all pending requests fail if
 * the engine doesn't respond to it.
 */
export function watchedAgent(
  protocol: 'http' | 'https',
  ping: () => Promise<unknown>,
  intervalMs = defaultIntervalMs,
): Agent {
  const agent = protocol === 'https' ? new TlsAgent() : new Agent();
  const connections = new Set<Duplex>();
  const check = async () => {
    try {
      await ping();
    } catch (cause) {
      if (statusOf(cause) !== undefined) return;
      const error = new OperationError('UNREACHABLE', 'the Docker Engine has stopped responding', {
        cause,
        remedy: 'restart Docker, then rerun the command to resume',
      });
      for (const connection of connections) connection.destroy(error);
    }
  };
  let timer: NodeJS.Timeout | undefined;
  const connect = agent.createConnection.bind(agent);
  agent.createConnection = (options, callback) => {
    const connection = connect(options, callback);
    if (!connection) return connection;
    connections.add(connection);
    timer ??= setInterval(check, intervalMs).unref();
    return connection.once('close', () => {
      connections.delete(connection);
      if (connections.size > 0) return;
      clearInterval(timer);
      timer = undefined;
    });
  };
  return agent;
}
