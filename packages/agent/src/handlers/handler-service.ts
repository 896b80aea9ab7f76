import { homedir } from 'node:os';
import { join } from 'node:path';
import { eventResultsQuery, handlersQuery } from '@tserf/client/protocol';
import type { Payload } from '@tserf/core';
import type { Agent } from '../agent.js';
import type { Service } from '../service.js';
import { Handlers, type HandlersConfig } from './handlers.js';

/** Runs the handlers of an agent. */
export async function startHandlers(agent: Agent): Promise<Service> {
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
    folder: (handler) => dataFolder(agent.config.dataDir, agent.config.node, handler),
    ran: (handler, ms) => agent.telemetry.metrics.add('agent.invoke', ms, handler),
  });
  agent.onQuery(eventResultsQuery, (query) => handlers.results.answer(query));
  agent.subscribe((event) => handlers.take(event));
  // The agent's own queries are not for plugins.
  const answered = new Set([handlersQuery, eventResultsQuery]);
  const configure = async (config: HandlersConfig) => {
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

/** Where a handler keeps what must survive a restart. It may not exist yet. */
function dataFolder(
  dataDir: string | undefined,
  node: string,
  handler: string,
  environment: NodeJS.ProcessEnv = process.env,
): string {
  return join(dataDir ?? defaultDataDir(environment), folderName(node), folderName(handler));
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
