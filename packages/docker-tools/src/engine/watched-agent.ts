import { Agent } from 'node:http';
import { Agent as TlsAgent } from 'node:https';
import type { Duplex } from 'node:stream';
import { OperationError } from '@tserf/core/internal';
import { statusOf } from './engine-error.js';

/** How often an engine is asked while it works on requests. */
const usuallyEveryMs = 15_000;

/**
 * Makes the connections for requests to an engine. Many requests may take long, such as downloads, so they have no deadline.
 * Instead, `ask` sends a short request now and then. If the engine does not answer it, all others fail.
 */
export function watchedAgent(
  protocol: 'http' | 'https',
  ask: () => Promise<unknown>,
  everyMs = usuallyEveryMs,
): Agent {
  const agent = protocol === 'https' ? new TlsAgent() : new Agent();
  const connections = new Set<Duplex>();
  const check = async () => {
    try {
      await ask();
    } catch (cause) {
      if (statusOf(cause) !== undefined) return;
      const error = new OperationError('UNREACHABLE', 'the Docker Engine has stopped answering', {
        cause,
        remedy: 'restart Docker; then the same command can continue',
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
    timer ??= setInterval(check, everyMs).unref();
    return connection.once('close', () => {
      connections.delete(connection);
      if (connections.size > 0) return;
      clearInterval(timer);
      timer = undefined;
    });
  };
  return agent;
}
