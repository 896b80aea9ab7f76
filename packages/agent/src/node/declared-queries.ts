import type { Asker } from '@tserf/client';
import { askerOver } from '@tserf/client/protocol';
import type { Query, QueryOptions } from '@tserf/core';
import { onlyTserf } from '@tserf/core/internal';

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

/**
 * Returns the options for a declared query, which skips members that run Serf and is sent directly
 * if it names its targets.
 */
export function declaredQueryOptions(options: QueryOptions): QueryOptions {
  const { filterTags, filterNodes = [] } = options;
  return {
    ...options,
    filterTags: { ...filterTags, ...onlyTserf },
    isDirect: filterNodes.length > 0,
  };
}
