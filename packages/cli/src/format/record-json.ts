import { isUtf8 } from 'node:buffer';
import type { EventRecord, MemberRecord } from '@tserf/client';
import type { JsonValue } from '@tserf/command';
import { sortedByName } from '@tserf/command/experimental';
import { joinHostPort } from '@tserf/core/internal';

/**
 * Converts the member list to JSON, sorted by name (protocol/command-line §4.7). An empty list
 * becomes `null`, like a nil slice in Go.
 */
export function membersJson(members: readonly MemberRecord[]): JsonValue {
  return { members: members.length === 0 ? null : sortedByName(members).map(memberJson) };
}

function memberJson({ name, address, port, tags, status, versions }: MemberRecord): JsonValue {
  return {
    name,
    addr: joinHostPort(address, port),
    port,
    tags: new Map(Object.entries(tags)),
    status,
    protocol: {
      max: versions.delegateMax,
      min: versions.delegateMin,
      version: versions.delegateCurrent,
    },
  };
}

/** Converts an event to a JSON value. */
export function eventJson(event: EventRecord): JsonValue {
  if (event.type !== 'user' && event.type !== 'query')
    return { event: event.type, members: sortedByName(event.members).map(memberJson) };
  const { type, name, ltime, payload } = event;
  const own = type === 'user' ? { coalesce: event.coalesce } : { id: event.id };
  return { event: type, name, ltime, ...own, ...payloadJson(payload) };
}

/** UTF-8 text goes in `payload`; binary data goes in `payload_base64`. */
function payloadJson(payload: Uint8Array | undefined): { readonly [field: string]: JsonValue } {
  if (payload === undefined) return { payload: null };
  return isUtf8(payload)
    ? { payload: Buffer.from(payload).toString() }
    : { payload_base64: Buffer.from(payload).toString('base64') };
}
