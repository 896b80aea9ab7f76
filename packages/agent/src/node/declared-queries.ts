import type { Asker } from '@tserf/client';
import { askerOver, encodeFailure } from '@tserf/client/protocol';
import type { Query, QueryOptions } from '@tserf/core';
import { type ForAgentsOption, forAgents, onlyTserf } from '@tserf/core/internal';

/** The plugin name for queries that the agent itself serves. It is reserved. */
export const agentPlugin = 'tserf';

/** The reserved plugin name for maintenance requests and queries. */
export const maintenancePlugin = 'tserf.maintenance';

/** Implements `ask` and `tell` on top of a function that sends Serf queries. */
export function askerOf(
  send: (name: string, payload: Uint8Array, options: QueryOptions) => Promise<Query>,
): Asker {
  return askerOver(async (name, payload, options) => {
    const query = await send(name, payload, options);
    return { updates: query, close: () => query.close() };
  });
}

const noAgentReply = new Uint8Array(
  encodeFailure({ code: 'NO_PLUGIN', message: 'the member has no tserf agent, and so no plugins' }),
);

/**
 * Returns the options for a declared query, which is answered here for members without an agent,
 * and is sent directly if it names its targets.
 */
export function declaredQueryOptions(options: QueryOptions): QueryOptions & ForAgentsOption {
  const { filterTags, filterNodes = [] } = options;
  return {
    ...options,
    filterTags: { ...filterTags, ...onlyTserf },
    isDirect: filterNodes.length > 0,
    [forAgents]: { otherwise: noAgentReply },
  };
}
