import { once } from 'node:events';
import { createServer as createListener } from 'node:net';
import {
  errorCode,
  errorText,
  isLoopback,
  joinHostPort,
  systemErrorText,
} from '@tserf/core/internal';
import type { Agent } from '../node/agent.js';
import type { Service } from '../node/service.js';
import { dataDirOf } from '../system/data-dir.js';
import { takenPortRemedy } from '../system/port-holder.js';
import { AgentStartError } from '../system/start-error.js';
import type { Recorder } from '../timeline/recorder.js';
import type { HttpHost, StartHttpApp } from './app.js';
import { logAcceptErrors, openListener } from './listener.js';
import type { ProbeTarget } from './probes.js';
import type { HttpConfig } from './settings.js';
import type { Site } from './site.js';

/**
 * Browsers try both loopback addresses for `localhost` and its subdomains. The agent binds both, so
 * that another user on this machine cannot listen on the other one.
 */
const otherLoopback: Readonly<Record<string, string>> = { '127.0.0.1': '::1', '::1': '127.0.0.1' };

/**
 * Opens the HTTP listener and mounts the app. The request-handling code is loaded on the first
 * request.
 */
export async function startHttp(
  agent: Agent<HttpConfig>,
  probes: ProbeTarget,
  recorder: Recorder,
  startApp?: StartHttpApp,
): Promise<Service> {
  const { httpAddr } = agent.config;
  const listener = await openListener(httpAddr, agent.log).catch(async (cause) => {
    throw await startError(httpAddr, cause);
  });
  const { server, connections, host, port, address } = listener;
  const second = createListener({ allowHalfOpen: true, noDelay: true });
  second.on('connection', (socket) => server.emit('connection', socket));
  const other = otherLoopback[host];
  if (other !== undefined)
    await once(second.listen(port, other), 'listening').catch(async (cause) => {
      // Ignore other errors, because this machine may not support IPv6.
      if (errorCode(cause) !== 'EADDRINUSE') return;
      server.close();
      throw await startError(joinHostPort(other, port), cause);
    });
  logAcceptErrors(second, agent.log);
  const close = () => {
    second.close();
    server.close();
    server.closeAllConnections();
  };
  const startingApp = (async () => startApp?.(hostOf(agent, recorder)))();
  const loadSite = async () => {
    const { Site } = await import('./site.js');
    const app = await startingApp;
    return new Site({ agent, app, probes, connections, isOnLoopback: isLoopback(host) });
  };
  let site: Promise<Site> | undefined;
  server.on('request', (request, response) => {
    // Ignore pipelined requests. Each connection serves only one request, so their responses would
    // never be sent.
    if (response.socket === null) return;
    site ??= loadSite();
    site.then(
      (loaded) => loaded.answer(request, response),
      () => response.destroy(),
    );
  });
  const app = await startingApp.catch((cause) => {
    close();
    throw new AgentStartError('HTTP_FAILED', `Error starting the HTTP app: ${errorText(cause)}`, {
      cause,
    });
  });
  agent.log('INFO', `agent: Serving HTTP at http://${address}`);
  return {
    stats: () => ({ http: { address } }),
    async stop() {
      close();
      await app?.stop?.();
    },
  };
}

function hostOf(agent: Agent, recorder: Recorder): HttpHost {
  return {
    recorder,
    dataDir: dataDirOf(agent.config),
    get local() {
      return agent.local;
    },
    leaving: agent.leaving,
    log: agent.log,
    supervise: agent.supervise,
    warnUnreadable: agent.stateFiles.warn,
    recentLog: () => agent.logs.recentLines(),
    members: () => agent.members(),
    async status() {
      const { statusProtocol } = await import('../status/protocol.js');
      return agent.call(statusProtocol.requests.status, {});
    },
    coordinate: (node) => agent.coordinate(node),
    subscribe: (listener) => agent.subscribe(listener),
    query: (name, payload, options) => agent.query(name, payload, options),
    ask: agent.ask,
  };
}

async function startError(address: string, cause: unknown): Promise<AgentStartError> {
  const message = `Error starting HTTP listener at ${address}: ${systemErrorText(cause)}`;
  const remedy = await takenPortRemedy(cause, "'http_addr'");
  return new AgentStartError('HTTP_FAILED', message, { cause, remedy });
}
