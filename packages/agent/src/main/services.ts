import { hostname } from 'node:os';
import type { StartHttpApp } from '../http/app.js';
import type { ProbeTarget } from '../http/probes.js';
import type { RecordStore } from '../maintenance/record-store.js';
import type { Agent as NodeAgent } from '../node/agent.js';
import { isProviderAddress } from '../node/provider-address.js';
import type { Service } from '../node/service.js';
import type { RpcListener } from '../rpc/rpc-listener.js';
import type { RpcServerOptions } from '../rpc/rpc-server.js';
import type { Recorder } from '../timeline/recorder.js';
import type { AgentConfig } from './config/agent-config.js';

/** A running agent. `startAgent` creates it. */
export type Agent = NodeAgent<AgentConfig>;

/** What the caller of `startAgent` contributes to the services. */
interface ServiceParts {
  readonly rpcListener: RpcListener;
  readonly httpApp: StartHttpApp | undefined;
  readonly reload: RpcServerOptions['reload'];
  readonly records: RecordStore;
  /** See `StartOptions.firstJoin`. */
  readonly firstJoin: Promise<void> | undefined;
  /** The handler service resolves it, at least for every agent with an HTTP listener. */
  readonly recorder: PromiseWithResolvers<Recorder>;
}

interface ServiceEntry {
  readonly isEnabled: (config: AgentConfig) => boolean;
  /** Imports the service and returns its start function. */
  readonly load: (parts: ServiceParts) => Promise<(agent: Agent) => Service | Promise<Service>>;
}

/**
 * The services that an agent runs alongside its cluster node, in startup order. To add one, write a
 * module with its start function and add an entry here. If a start function throws an
 * AgentStartError, the agent exits.
 */
export const services: readonly ServiceEntry[] = [
  {
    // Starts first so that it misses no events. It is always enabled because a reload may add
    // handlers.
    isEnabled: () => true,
    async load({ records, recorder }) {
      const { startHandlers } = await import('./handler-service.js');
      return (agent) => startHandlers(agent, records, recorder.resolve);
    },
  },
  {
    // Agents that are started by hand, with names of their own, often share a directory.
    isEnabled: ({ node, operators, handlers }) =>
      (Boolean(operators) || handlers.length > 0) &&
      (node === hostname() || Boolean(process.env['STATE_DIRECTORY'])),
    load: async () => (await import('../status/unused-state.js')).watchUnusedState,
  },
  {
    isEnabled: ({ discover }) => discover !== '',
    load: async () => (await import('../discovery/mdns/discovery.js')).startDiscovery,
  },
  {
    isEnabled: ({ startJoin, retryJoin }) => [...startJoin, ...retryJoin].some(isProviderAddress),
    async load({ firstJoin }) {
      const { startSearch } = await import('../discovery/providers/search.js');
      return (agent) => startSearch(agent, firstJoin);
    },
  },
  {
    isEnabled: ({ httpAddr }) => httpAddr !== '',
    async load({ httpApp, recorder }) {
      const { startHttp } = await import('../http/http-service.js');
      return async (agent) =>
        startHttp(agent, await probesOf(agent), await recorder.promise, httpApp);
    },
  },
  {
    isEnabled: () => true,
    async load({ rpcListener, reload }) {
      const { startRpc } = await import('../rpc/rpc-server.js');
      return (agent) => startRpc(agent, rpcListener, reload);
    },
  },
  {
    // Starts last so that the agent reports healthy only after everything else has started.
    isEnabled: ({ healthAddr }) => healthAddr !== '',
    async load() {
      const { startHealth } = await import('../http/health-service.js');
      return async (agent) => startHealth(agent, await probesOf(agent));
    },
  },
];

async function probesOf(agent: Agent): Promise<ProbeTarget> {
  const { Readiness } = await import('../discovery/readiness.js');
  const readiness = new Readiness(agent);
  return { leaving: agent.leaving, isReady: () => readiness.check() };
}
