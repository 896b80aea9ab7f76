import { join } from 'node:path';
import {
  declaredQueryPrefix,
  encodeFailure,
  eventResultsQuery,
  handlersQuery,
} from '@tserf/client/protocol';
import type { Payload } from '@tserf/core';
import { noOperatorsResponse, operatorsQuery } from '@tserf/signing';
import { pluginAction } from '../auth/actions.js';
import type { OpenedOperators } from '../auth/operators/open-operators.js';
import type { OperatorConfig } from '../auth/operators/settings.js';
import { scriptTokens } from '../auth/script-tokens.js';
import { Readiness } from '../discovery/readiness.js';
import { hasMetOthers } from '../discovery/seeds.js';
import type { DiscoveryConfig } from '../discovery/settings.js';
import { isPlugin } from '../handlers/handler-config.js';
import { Handlers } from '../handlers/handlers.js';
import type { HandlersConfig } from '../handlers/settings.js';
import { progressRequest } from '../handlers/single/witnesses.js';
import { NodeServices } from '../health/node-services.js';
import { Balancers } from '../health/pools/balancers.js';
import { nodeLeases } from '../leases/node-leases.js';
import { MaintenanceService } from '../maintenance/maintenance-service.js';
import type { RecordStore } from '../maintenance/record-store.js';
import type { Agent } from '../node/agent.js';
import { agentPlugin, askerOf, maintenancePlugin } from '../node/declared-queries.js';
import type { PluginRequest, Service } from '../node/service.js';
import { answerQuery } from '../plugins/answer-query.js';
import { NodeStatus } from '../status/node-status.js';
import type { StatusConfig } from '../status/settings.js';
import { dataDirOf } from '../system/data-dir.js';
import type { Recorder } from '../timeline/recorder.js';
import type { Recording } from '../timeline/recording.js';
import type { agentTarget } from './agent-queries.js';
import { HandlerSelector } from './handler-selector.js';

/** Connects the handlers with health checks, leases, the status and maintenance, and starts them. */
export async function startHandlers(
  agent: Agent<
    HandlersConfig & OperatorConfig & StatusConfig & DiscoveryConfig & { readonly httpAddr: string }
  >,
  records: RecordStore,
  onRecorder: (recorder: Recorder) => void,
): Promise<Service> {
  const dir = dataDirOf(agent.config);
  let signing: OpenedOperators | undefined;
  let recording: Recording | undefined;
  const tokenFor = scriptTokens(agent.access);
  const balancers: Balancers = new Balancers({
    ...askerOf((name, payload, options) => agent.query(name, payload, options)),
    node: agent.config.node,
    balancers: () => status.balancers(),
    askOwnPools: (service) => services.pools.answer(service, agent.config.node),
    log: agent.log,
  });
  const services = new NodeServices({
    balancers,
    warnOfPools: (message) => void status.warn('pool', message),
    members: () => agent.members(),
    nodesWith: (service) => status.nodesWith(service),
    nodesLeftOut: (service) => status.nodesLeftOut(service),
    setTag: (owner, name, value) => agent.setPluginTag(owner, name, value),
    flushTags: () => agent.flushTags(),
    changed: () => status.servicesChanged(),
    log: agent.log,
  });
  const leases = nodeLeases(services, {
    recordOf: (node) => records.effectOn(node),
  });
  const readiness = new Readiness(agent);
  const hasJoined = async () =>
    hasMetOthers(agent) || (agent.joinState === 'settled' && readiness.check());
  const status: NodeStatus = new NodeStatus(agent, {
    records: () => records.table.inEffect(Date.now()),
    services: () => services.list(),
    pools: () => services.pools.list(),
    plugins: () => handlers.plugins.names(),
    isExpected: (service) => services.isExpected(service),
    arePluginsRunning: () => handlers.plugins.areRunning(),
    handlerWarnings: () => handlers.warnings(),
    hasJoined,
  });
  agent.onTags((announced, operatorTags) => services.tagsAnnounced(announced, operatorTags));
  const maintenance: MaintenanceService = new MaintenanceService(agent, {
    store: records,
    services,
    inventory: () => status.nodes(),
    knownNodes: () => status.knownNodes(),
    retirePlugins: () => configured.then(() => handlers.plugins.retire()),
    operators() {
      if (!agent.config.operators) return undefined;
      // Throw instead of returning undefined, which would mean that commands need no signature.
      if (signing === undefined) throw new Error('the agent cannot verify signed commands yet');
      return signing.operators;
    },
  });
  const handlers = new Handlers({
    warnUnreadable: agent.stateFiles.warn,
    openState: (name, format) => agent.stateFiles.open(join(dir, name), format),
    supervise: agent.supervise,
    troubled: () => void status.inventory(),
    status: () => status.read(),
    inventory: (options) => status.nodes(options),
    hasJoined,
    services,
    leases,
    reconnect: (member) => void agent.reconnect(member),
    localNode: () => agent.local,
    rpc(script) {
      const address = agent.rpcAddress;
      const { token, revoke } = tokenFor(script);
      return { ...address, authKey: token, revoke };
    },
    self: () => agent.local,
    clusterName: () => agent.config.cluster || agent.config.trustDomain || undefined,
    members: () => agent.members(),
    peers: agent.peers,
    event: async (name, payload, { coalesce = false, to }) =>
      agent.event(name, bytesOf(payload), coalesce, to),
    query: async (name, payload, options) => agent.query(name, bytesOf(payload), options),
    setTag: (plugin, name, value) => agent.setPluginTag(plugin, name, value),
    timeline: (entry) => agent.timeline.add(entry),
    log: agent.log,
    setPrivileged: (isPrivileged) => agent.access.setPrivileged(isPrivileged),
    dir: (handler) => dataDirOf(agent.config, handler),
    operators: () => (agent.config.operators ? signing?.operators : undefined),
    ran: (handler, ms) => agent.telemetry.metrics.add('agent.invoke', ms, handler),
  });
  agent.onQuery(eventResultsQuery, (query) => handlers.results.answer(query));
  agent.peers.onRequest(progressRequest, (request) => handlers.respond(request));
  const startedAtMs = Date.now();
  let own: Promise<ReturnType<typeof agentTarget>> | undefined;
  // Loaded on first use, because its schemas need zod.
  const ownTarget = () => {
    own ??= import('./agent-queries.js').then(({ agentTarget }) =>
      agentTarget(agent, handlers, leases, services.pools, status, startedAtMs, () => recording),
    );
    return own;
  };
  const builtIn = (plugin: string) => {
    if (plugin === maintenancePlugin) return maintenance.target();
    return plugin === agentPlugin ? ownTarget() : undefined;
  };
  // Don't await the response. Each plugin enforces its own limits, and a busy plugin must not use
  // up the limits of this shared responder.
  agent.onQuery(declaredQueryPrefix, (query) => {
    void answerQuery(
      query,
      agent.config.node,
      (plugin) => builtIn(plugin) ?? handlers.plugins.queryTarget(plugin, query),
    );
    return undefined;
  });
  agent.onQuery(operatorsQuery, () =>
    agent.config.operators ? signing?.report() : noOperatorsResponse,
  );
  agent.subscribe(
    (event) => handlers.take(event),
    (event) => handlers.takeHeld(event),
  );
  const selector = new HandlerSelector(agent, async (config, node, ifUnloadable) => {
    // With a configuration that Serf could run, the agent writes no more files than Serf.
    if (config.handlers.length > 0 || agent.config.operators || agent.config.httpAddr) {
      const { Recording } = await import('../timeline/recording.js');
      recording ??= new Recording(agent, status);
      onRecorder(recording.recorder);
    }
    if (agent.config.operators) {
      const { openOperators } = await import('../auth/operators/open-operators.js');
      signing ??= await openOperators(agent, dir, () => handlers.plugins.roles());
    }
    await handlers.configure(config, node, ifUnloadable);
    if (config.handlers.some(({ runs }) => isPlugin(runs))) void status.inventory();
    status.servicesChanged();
  });
  const { startupGraceMs } = agent.config;
  services.beginStartup(startupGraceMs);
  const configured = selector.start();
  await configured;
  void handlers.started(startupGraceMs).then(() => services.endStartup());
  agent.onQuery(handlersQuery, () => JSON.stringify(handlers.states()));
  return {
    async stop() {
      balancers.stop();
      await Promise.all([handlers.stop(), status.stop()]);
      await recording?.stop();
    },
    handOver: () => handlers.handOver(),
    shuttingDown: () => status.shuttingDown(),
    removing: (node) => status.remove(node),
    async prepared(limitMs) {
      await handlers.started(limitMs);
      if (agent.leaving.aborted) return;
      await services.drainStarting();
      for (const { name } of handlers.states().filter(({ state }) => state === 'starting'))
        agent.log(
          'WARN',
          `agent: Going online although the setup of plugin '${name}' is still running`,
        );
    },
    approve: (config, tags) => selector.approve(config as typeof agent.config, tags),
    tagsChanged: () => selector.tagsChanged(),
    reload: () => selector.reload(),
    reloadFailures: (limitMs) => handlers.failures(limitMs),
    async answerRequest(request) {
      const { node } = agent.config;
      const target = builtIn(request.plugin);
      const outcome = target
        ? await (await target).answer({ ...request, kind: 'request', from: node, node })
        : await handlers.plugins.answerRequest(request);
      return outcome.status === 'ok' ? outcome.reply : encodeFailure(outcome);
    },
    actionFor(request) {
      if (isStatusRequest(request))
        return request.name === 'removeMissing' ? 'force-leave' : 'read';
      if (request.plugin === maintenancePlugin) return maintenance.actionFor(request);
      return pluginAction(handlers.plugins.permissionFor(request) ?? 'plugin', request.handler);
    },
    handlers: () => handlers.states(),
    gauges: () => handlers.plugins.gauges(),
    stats: () => ({ event_handlers: handlers.eventHandlers() }),
  };
}

function isStatusRequest({ plugin, name }: Pick<PluginRequest, 'plugin' | 'name'>): boolean {
  return (
    plugin === agentPlugin && ['status', 'inventory', 'timeline', 'removeMissing'].includes(name)
  );
}

function bytesOf(payload: Payload): Uint8Array | undefined {
  return typeof payload === 'string' ? Buffer.from(payload) : payload;
}
