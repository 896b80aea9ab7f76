import { homedir } from 'node:os';
import { join } from 'node:path';
import { eventResultsQuery, handlersQuery, operatorsQuery } from '@tserf/client/protocol';
import type { Payload } from '@tserf/core';
import type { Agent } from '../agent.js';
import type { Operators } from '../orders/operators.js';
import type { Service } from '../service.js';
import { Handlers, type HandlersConfig } from './handlers.js';

/** Runs the handlers of an agent. */
export async function startHandlers(agent: Agent): Promise<Service> {
  const folder = nodeFolder(agent.config.dataDir, agent.config.node);
  let operators: Operators | undefined;
  const handlers = new Handlers({
    localNode: () => agent.local,
    rpc: () => ({ ...agent.rpcAddress, authKey: agent.config.rpcAuth }),
    self: () => agent.local,
    members: () => agent.members(),
    event: async (name, payload) => agent.event(name, bytesOf(payload), false),
    query: async (name, payload, options) => agent.query(name, bytesOf(payload), options),
    setTag: (plugin, name, value) => agent.setPluginTag(plugin, name, value),
    log: agent.log,
    setPrivileged: (isPrivileged) => agent.access.setPrivileged(isPrivileged),
    folder: (handler) => join(folder, folderName(handler)),
    operators: () => (agent.config.operators ? operators : undefined),
    ran: (handler, ms) => agent.telemetry.metrics.add('agent.invoke', ms, handler),
  });
  agent.onQuery(eventResultsQuery, (query) => handlers.results.answer(query));
  agent.subscribe((event) => handlers.take(event));
  // The agent's own queries are not for plugins.
  const answered = new Set([handlersQuery, eventResultsQuery, operatorsQuery]);
  const configure = async (config: HandlersConfig) => {
    if (agent.config.operators) {
      const { openOperators } = await import('../orders/open-operators.js');
      operators ??= await openOperators(agent, folder);
    }
    await handlers.configure(config);
    for (const name of handlers.pluginQueries) {
      if (answered.has(name)) continue;
      answered.add(name);
      agent.onQuery(name, (query) => void handlers.answerPlugin(query));
    }
  };
  await configure(agent.config);
  agent.onQuery(handlersQuery, () => JSON.stringify(handlers.states()));
  return {
    stop: () => handlers.stop(),
    reload: configure,
    request: async (handler, payload) => bytesOf(await handlers.request(handler, payload)),
    reads: (handler) => handlers.reads(handler),
    handlers: () => handlers.states(),
    gauges: () => handlers.gauges(),
    stats: () => ({ event_handlers: handlers.eventHandlers() }),
  };
}

function bytesOf(payload: Payload): Uint8Array | undefined {
  return typeof payload === 'string' ? Buffer.from(payload) : payload;
}

/** Where the node and its handlers keep what must survive a restart. It may not exist yet. */
function nodeFolder(dataDir: string | undefined, node: string): string {
  return join(dataDir ?? defaultDataDir(process.env), folderName(node));
}

/** systemd names the folder of a service in STATE_DIRECTORY; there may be several, separated by colons. */
function defaultDataDir({ STATE_DIRECTORY, XDG_STATE_HOME }: NodeJS.ProcessEnv): string {
  const [ofService] = STATE_DIRECTORY?.split(':') ?? [];
  return ofService || join(XDG_STATE_HOME || join(homedir(), '.local', 'state'), 'tserf');
}

/** Names may contain any character, such as a slash. Half of a surrogate pair becomes a replacement character. */
function folderName(name: string): string {
  return encodeURIComponent(Buffer.from(name).toString()).replace(/^\./, '%2E');
}
