import type { Permission } from '@tserf/client';
import {
  eventResultsQuery,
  handlersQuery,
  parseWireName,
  readInputLimitBytes,
} from '@tserf/client/protocol';
import type { QueryOptions } from '@tserf/core';
import { carriedEvent, onlyTserf } from '@tserf/core/internal';
import { operatorsQuery } from '@tserf/signing';
import type { Action, Permissions } from './permissions.js';

/** Without a payload, these queries change nothing, start no script and return no secret. */
const readingQueries: ReadonlySet<string> = new Set(['_serf_ping', handlersQuery, operatorsQuery]);

/** Returns the permission required to send a query. */
export function queryAction(
  name: string,
  payload: Uint8Array | undefined,
  { filterTags = {}, relayFactor = 0 }: Pick<QueryOptions, 'filterTags' | 'relayFactor'> = {},
): Action {
  const event = carriedEvent(name);
  const isForTserf = Object.entries(onlyTserf).every(([tag, value]) => filterTags[tag] === value);
  // Without the tserf-only filter, Serf members would run their query handlers for this query.
  if (event !== undefined) return isForTserf ? `event:${event}` : 'all';
  if (name === eventResultsQuery) return `event:${new TextDecoder().decode(payload)}`;
  if (!name.startsWith('_serf_')) return `query:${name}`;
  // Require `all` for any other filter, because it would make every member compile the patterns and
  // log any that are invalid.
  const isPlain = Object.keys(filterTags).length === (isForTserf ? 1 : 0);
  if (!isPlain || relayFactor !== 0) return 'all';
  const declared = parseWireName(name);
  if (declared === undefined)
    return readingQueries.has(name) && payload === undefined ? 'read' : 'all';
  const isTooLarge = declared.permission === 'read' && (payload?.length ?? 0) > readInputLimitBytes;
  return isTooLarge ? 'all' : pluginAction(declared.permission, declared.plugin);
}

/**
 * Maps the permission level of a declared request or query to the action that the client needs
 * permission for.
 */
export function pluginAction(permission: Permission, plugin: string): Action {
  if (permission === 'plugin') return `plugin:${plugin}`;
  return permission === 'read' ? 'read' : 'all';
}

/**
 * Whether a client may receive an event. Payloads can contain secrets, so `read` covers only
 * membership events.
 */
export function maySee(
  permissions: Permissions,
  { type, name = '' }: { readonly type: string; readonly name?: string },
): boolean {
  if (permissions.allows('monitor')) return true;
  return type === 'query'
    ? permissions.allows(`respond:${name}`)
    : type !== 'user' && permissions.allows('read');
}
