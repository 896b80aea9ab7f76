import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { joinHostPort, parsePort, splitHostPort, systemErrorText } from '@tserf/core/internal';
import type { Agent } from '../node/agent.js';
import type { Service } from '../node/service.js';
import { AgentStartError } from '../system/start-error.js';
import { logAcceptErrors } from './accept-errors.js';
import { Connections } from './connections.js';
import { type ProbeTarget, sendText, serveProbe } from './probes.js';
import type { HttpConfig } from './settings.js';

/**
 * Opens the `health_addr` listener. It serves only the probes, so it requires no token on any
 * address.
 */
export async function startHealth(agent: Agent<HttpConfig>, probes: ProbeTarget): Promise<Service> {
  const { healthAddr } = agent.config;
  const server = createServer({ requestTimeout: 10_000, connectionsCheckingInterval: 10_000 });
  const connections = new Connections();
  server.on('connection', (socket) => connections.add(socket));
  server.on('request', async (request, response) => {
    if (await serveProbe(probes, request, response)) return;
    sendText(response, 404, 'no such page: try /healthz or /readyz');
  });
  try {
    const { host, port } = splitHostPort(healthAddr);
    await once(server.listen({ host: host || undefined, port: parsePort(port) }), 'listening');
  } catch (cause) {
    const message = `Error starting health listener at ${healthAddr}: ${systemErrorText(cause)}`;
    const remedy = 'choose another HOST:PORT with TSERF_HEALTH_ADDR or -health-addr';
    throw new AgentStartError('HTTP_FAILED', message, { cause, remedy });
  }
  logAcceptErrors(agent, server);
  const { address: host, port } = server.address() as AddressInfo;
  const address = joinHostPort(host, port);
  agent.log('INFO', `agent: Serving health checks at http://${address}`);
  return {
    stats: () => ({ health: { address } }),
    stop() {
      server.close();
      server.closeAllConnections();
    },
  };
}
