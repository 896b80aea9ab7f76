import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, createServer as createListener } from 'node:net';
import {
  errorCode,
  isLoopback,
  joinHostPort,
  parsePort,
  splitHostPort,
  systemErrorText,
} from '@tserf/core/internal';
import { Recorder } from '../history/recorder.js';
import type { Agent } from '../node/agent.js';
import type { Service } from '../node/service.js';
import { dataFolder } from '../system/data-dir.js';
import { AgentStartError } from '../system/start-error.js';
import { Connections } from './connections.js';
import { Site } from './site.js';

/** Browsers try both addresses for `localhost` and its subdomains, so another user must not get the second one. */
const otherLoopback: Readonly<Record<string, string>> = { '127.0.0.1': '::1', '::1': '127.0.0.1' };

/** The dashboard, its interface, and the metrics. */
export async function startHttp(agent: Agent): Promise<Service> {
  const { httpAddr } = agent.config;
  const server = createServer({ requestTimeout: 10_000, connectionsCheckingInterval: 10_000 });
  const connections = new Connections();
  server.on('connection', (socket) => connections.add(socket));
  try {
    const { host, port } = splitHostPort(httpAddr);
    await once(server.listen({ host: host || undefined, port: parsePort(port) }), 'listening');
  } catch (cause) {
    throw startError(httpAddr, cause);
  }
  const { address: host, port } = server.address() as AddressInfo;
  const second = createListener({ allowHalfOpen: true, noDelay: true });
  second.on('connection', (socket) => server.emit('connection', socket));
  const other = otherLoopback[host];
  if (other !== undefined)
    await once(second.listen(port, other), 'listening').catch((cause) => {
      // This machine may have no IPv6.
      if (errorCode(cause) !== 'EADDRINUSE') return;
      server.close();
      throw startError(joinHostPort(other, port), cause);
    });
  const address = joinHostPort(host, port);
  const recorder = new Recorder(dataFolder(agent.config), agent.local, agent.log);
  agent.subscribe((event) => recorder.take(event));
  const site = new Site(agent, recorder, connections, isLoopback(host));
  server.on('request', async (request, response) => {
    // Each connection has one request. The answers to further ones would never be sent.
    if (response.socket === null) return;
    await site.answer(request, response);
  });
  agent.log('INFO', `agent: HTTP at http://${address}`);
  return {
    stats: () => ({ http: { address } }),
    async stop() {
      second.close();
      server.close();
      server.closeAllConnections();
      site.stop();
      await recorder.stop();
    },
  };
}

function startError(address: string, cause: unknown): AgentStartError {
  const message = `Error starting HTTP listener at ${address}: ${systemErrorText(cause)}`;
  return new AgentStartError('HTTP_FAILED', message, { cause });
}
