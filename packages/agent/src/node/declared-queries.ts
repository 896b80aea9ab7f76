import type { Asker } from '@tserf/client';
import { askerOver } from '@tserf/client/protocol';
import type { Query, QueryOptions } from '@tserf/core';
import { onlyTserf } from '@tserf/core/internal';

/** Addresses the queries that every agent answers itself. No plugin may have this name. */
export const agentPlugin = 'tserf';

/** Likewise, for the requests and queries about maintenance. */
export const maintenancePlugin = 'tserf.maintenance';

/** `ask` and `tell`, on top of a function that sends Serf queries. */
export function askerOf(
  send: (name: string, payload: Uint8Array, options: QueryOptions) => Promise<Query>,
): Asker {
  return askerOver(async (name, payload, options) => {
    const query = await send(name, payload, options);
    return { updates: query, close: () => query.close() };
  });
}

/** A declared query skips members that run Serf, and goes directly to its targets if it names them. */
export function declaredQueryOptions(options: QueryOptions): QueryOptions {
  const { filterTags, filterNodes = [] } = options;
  return {
    ...options,
    filterTags: { ...filterTags, ...onlyTserf },
    isDirect: filterNodes.length > 0,
  };
}
