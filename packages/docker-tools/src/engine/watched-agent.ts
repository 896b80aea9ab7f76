import { Agent, type ClientRequest } from 'node:http';
import { connect } from 'node:net';
import type { Duplex } from 'node:stream';
import { OperationError } from '@tserf/core/internal';
import { CliConnection } from './cli-connection.js';
import type { Endpoint } from './endpoint.js';
import { statusOf } from './engine-error.js';

/** How often to ping an engine while requests are in flight. */
const defaultIntervalMs = 15_000;

/** The types of Node.js lack the method with which a request asks its agent for a connection. */
type RequestAgent = Agent & { addRequest(request: ClientRequest, options: object): void };

/** Creates an HTTP agent that connects to this endpoint, whatever address a request has. */
export function routedAgent(endpoint: Endpoint): Agent {
  const { route } = endpoint;
  const agent = new Agent({ keepAlive: route.kind === 'cli' });
  agent.createConnection = () =>
    route.kind === 'cli' ? new CliConnection(endpoint) : connect(route);
  // dockerode only listens for the errors of a request, and would wait forever for the rest of a
  // response that is cut off.
  onRequest(agent, (request) =>
    request.once('response', (response) =>
      response.once('error', (error) => request.emit('error', error)),
    ),
  );
  discardConnectionsOnError(agent);
  return agent;
}

/**
 * Creates the HTTP agent for engine requests. Some requests, such as image pulls, take a long time,
 * so there is no deadline. Instead, `ping` is called periodically, and all pending requests fail if
 * the engine doesn't respond to it.
 */
export function watchedAgent(
  endpoint: Endpoint,
  ping: () => Promise<unknown>,
  intervalMs = defaultIntervalMs,
): Agent {
  const agent = routedAgent(endpoint);
  const connections = new Set<Duplex>();
  const check = async () => {
    try {
      await ping();
    } catch (cause) {
      if (statusOf(cause) !== undefined) return;
      const text = `the Docker Engine at ${endpoint.name} has stopped responding`;
      const remedy = 'when it responds again, rerun the command to resume';
      const error = new OperationError('UNREACHABLE', text, { cause, remedy });
      for (const connection of connections) connection.destroy(error);
    }
  };
  let timer: NodeJS.Timeout | undefined;
  const createConnection = agent.createConnection.bind(agent);
  agent.createConnection = (options, callback) => {
    const connection = createConnection(options, callback);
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

/**
 * Keeps an agent from reusing the connections that were open when a request failed. Whatever broke
 * one has probably broken the others, but they may not show it yet, and the repair or rollback that
 * follows would fail on them.
 */
function discardConnectionsOnError(agent: Agent): void {
  const discarded = new WeakSet<Duplex>();
  const keepSocketAlive = agent.keepSocketAlive.bind(agent);
  agent.keepSocketAlive = (connection) => !discarded.has(connection) && keepSocketAlive(connection);
  onRequest(agent, (request) =>
    request.once('error', () => {
      for (const idle of Object.values(agent.freeSockets).flat()) idle?.destroy();
      for (const busy of Object.values(agent.sockets).flat()) if (busy) discarded.add(busy);
    }),
  );
}

/** Calls `listener` with each request of an agent, before the request is sent. */
function onRequest(agent: Agent, listener: (request: ClientRequest) => void): void {
  const addRequest = (agent as RequestAgent).addRequest.bind(agent);
  (agent as RequestAgent).addRequest = (request, options) => {
    listener(request);
    addRequest(request, options);
  };
}
