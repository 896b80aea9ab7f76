import type { Stats } from '@tserf/client';
import { eventResultsQuery, handlersQuery, parseWireName } from '@tserf/client/protocol';
import type { Permissions } from '../auth/permissions.js';
import {
  detailsPermission,
  redactHandler,
  redactOutput,
  redactScriptName,
} from '../auth/redaction.js';

/** Turns an encoded reply into the one that the client may see. */
export type ReplyFilter = (payload: Uint8Array | undefined) => Uint8Array | undefined;

const newline = 0x0a;

/**
 * Returns the filter for the responses to a query. Those of ordinary queries, and of calls that need
 * a plugin's own permission, are what that permission is for, so they pass unchanged.
 */
export function responseFilter(query: string, permissions: Permissions): ReplyFilter {
  if (permissions.allows(detailsPermission)) return (payload) => payload;
  if (query === handlersQuery)
    return (payload) => rewrite(payload, (records) => records.map(redactHandler));
  if (query === eventResultsQuery)
    return (payload) => rewrite(payload, (results) => results.map(redactEventResult));
  return parseWireName(query)?.permission === 'read' ? redactReply : (payload) => payload;
}

/** Redacts the reply to a declared request or query. */
export const redactReply: ReplyFilter = (payload) => rewrite(payload, redactOutput);

/** Hides the command lines that `info` lists. */
export function redactStats(stats: Stats): Stats {
  const { event_handlers: scripts } = stats;
  if (scripts === undefined) return stats;
  const names = Object.entries(scripts).map(([filter, line]) => [filter, redactScriptName(line)]);
  return { ...stats, event_handlers: Object.fromEntries(names) };
}

function redactEventResult(result: { readonly handler: string }) {
  return { ...redactOutput(result), handler: redactScriptName(result.handler) };
}

/** Rewrites the JSON on the first line of a reply. Any attached bytes follow that line. */
function rewrite(
  payload: Uint8Array | undefined,
  redact: (value: never[]) => unknown,
): Uint8Array | undefined {
  if (payload === undefined) return undefined;
  const end = payload.includes(newline) ? payload.indexOf(newline) : payload.length;
  try {
    const value = JSON.parse(new TextDecoder().decode(payload.subarray(0, end)));
    return Buffer.concat([Buffer.from(JSON.stringify(redact(value))), payload.subarray(end)]);
  } catch {
    // What is malformed cannot be redacted. The client reports an empty reply as invalid.
    return undefined;
  }
}
