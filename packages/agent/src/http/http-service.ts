import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import {
  isLoopback,
  joinHostPort,
  parsePort,
  splitHostPort,
  systemErrorText,
} from '@tserf/core/internal';
import type { Agent } from '../agent.js';
import { dataFolder } from '../data-folder.js';
import { Recorder } from '../history/recorder.js';
import type { Service } from '../service.js';
import { AgentStartError } from '../start-error.js';
import { Connections } from './connections.js';
import type { Site } from './site.js';

/** The dashboard, its interface, and the metrics. All but the recording of the history is loaded by the first request. */
export async function startHttp(agent: Agent): Promise<Service> {
  const { httpAddr } = agent.config;
  const server = createServer({ requestTimeout: 10_000, connectionsCheckingInterval: 10_000 });
  const connections = new Connections();
  server.on('connection', (socket) => connections.add(socket));
  try {
    const { host, port } = splitHostPort(httpAddr);
    await once(server.listen({ host: host || undefined, port: parsePort(port) }), 'listening');
  } catch (cause) {
    const message = `Error starting HTTP listener at ${httpAddr}: ${systemErrorText(cause)}`;
    throw new AgentStartError('HTTP_FAILED', message, { cause });
  }
  const { address: host, port } = server.address() as AddressInfo;
  const address = joinHostPort(host, port);
  const recorder = new Recorder(dataFolder(agent.config), agent.local, agent.log);
  agent.subscribe((event) => recorder.take(event));
  let site: Promise<Site> | undefined;
  server.on('request', async (request, response) => {
    // Each connection has one request. The answers to further ones would never be sent.
    if (response.socket === null) return;
    site ??= import('./site.js').then(
      ({ Site }) => new Site(agent, recorder, connections, isLoopback(host)),
    );
    await (await site).answer(request, response);
  });
  agent.log('INFO', `agent: HTTP at http://${address}`);
  return {
    stats: () => ({ http: { address } }),
    async stop() {
      server.close();
      server.closeAllConnections();
      await (await site)?.stop();
      await recorder.stop();
    },
  };
}
