import { systemErrorText } from '@tserf/core/internal';
import type { Agent } from '../node/agent.js';
import type { Service } from '../node/service.js';
import { takenPortRemedy } from '../system/port-holder.js';
import { AgentStartError } from '../system/start-error.js';
import { openListener } from './listener.js';
import { type ProbeTarget, sendText, serveProbe } from './probes.js';
import type { HttpConfig } from './settings.js';

/**
 * Opens the `health_addr` listener. It serves only the probes, so it requires no token on any
 * address.
 */
export async function startHealth(agent: Agent<HttpConfig>, probes: ProbeTarget): Promise<Service> {
  const { healthAddr } = agent.config;
  const { server, address } = await openListener(healthAddr, agent.log).catch(async (cause) => {
    const message = `Error starting health listener at ${healthAddr}: ${systemErrorText(cause)}`;
    const setting = 'TSERF_HEALTH_ADDR or -health-addr';
    const remedy =
      (await takenPortRemedy(cause, setting)) ?? `choose another HOST:PORT with ${setting}`;
    throw new AgentStartError('HTTP_FAILED', message, { cause, remedy });
  });
  server.on('request', async (request, response) => {
    if (await serveProbe(probes, request, response)) return;
    sendText(response, 404, 'no such page: try /healthz or /readyz');
  });
  agent.log('INFO', `agent: Serving health checks at http://${address}`);
  return {
    stats: () => ({ health: { address } }),
    stop() {
      server.close();
      server.closeAllConnections();
    },
  };
}
