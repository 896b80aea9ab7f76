import { isMemberEventType, type MemberEventType } from '@tserf/client/protocol';
import type { ClusterEvent } from '@tserf/core';
import { printable } from '@tserf/core/internal';

/** A time of a handler's `every` or `cron` has come. */
export interface ScheduleEvent {
  readonly type: 'schedule';
  /** The time that this run is for, in milliseconds since the epoch. It is the same for a retry, and on a member that takes over. */
  readonly scheduledAt: number;
}

/** Whatever makes a handler run. */
export type HandlerEvent = ClusterEvent | ScheduleEvent;

/** One element of a handler's filter (protocol/agent §15.1). */
export interface EventPattern {
  readonly event: MemberEventType | 'user' | 'query' | '*';
  /** Name of a user event or query; empty matches every name. */
  readonly name: string;
}

/** An element as it is written in `on:`. */
export type EventForm =
  | MemberEventType
  | '*'
  | 'user'
  | 'query'
  | `user:${string}`
  | `query:${string}`;

/** All valid forms, for error messages. */
export const eventForms =
  '*, user, user:NAME, query, query:NAME, member-join, member-leave, member-failed, member-update or member-reap';

/**
 * Parses one element such as `member-join`, `user:deploy` or `*`. Spaces and case count, and a name may hold any
 * character. Returns undefined for an unknown event.
 */
export function parseEventPattern(element: string): EventPattern | undefined {
  const [, kind, name = ''] = /^(user|query)(?::(.*))?$/s.exec(element) ?? [];
  if (kind === 'user' || kind === 'query') return { event: kind, name };
  if (element === '*' || isMemberEventType(element)) return { event: element, name: '' };
  return undefined;
}

/** The part of an event that a pattern is compared with. */
export interface NamedEvent {
  readonly type: MemberEventType | 'user' | 'query';
  /** Only user events and queries have one. */
  readonly name?: string;
}

export function matchesEvent({ event, name }: EventPattern, of: NamedEvent): boolean {
  if (event === '*') return true;
  return event === of.type && (name === '' || name === of.name);
}

/** Whether a stream gets an event. */
export type EventFilter = (event: ClusterEvent) => boolean;

/**
 * Reads a list such as `member-join,user:deploy,query` (protocol/rpc §8.7). An empty list means `*`. Spaces are not
 * removed. Returns undefined when an entry is invalid.
 */
export function parseEventFilter(list: string): EventFilter | undefined {
  const patterns = [...new Set((list || '*').split(','))].map(parseEventPattern);
  if (patterns.includes(undefined)) return undefined;
  return (event) => patterns.some((pattern) => pattern && matchesEvent(pattern, event));
}

/**
 * Changes of members and scheduled runs have no sender, and don't arrive again after a restart. So these keys do nothing when a handler is
 * only for them. `events` has `schedule` for a handler with one.
 */
export function keysWithoutEffect(
  handler: { readonly from?: unknown; readonly once?: unknown; readonly signed?: unknown },
  events: readonly string[],
): readonly ('from' | 'once' | 'signed')[] {
  const isForMessages = events.some(
    (event) => !event.startsWith('member-') && event !== 'schedule',
  );
  if (isForMessages || events.length === 0) return [];
  return (['from', 'once', 'signed'] as const).filter((key) => handler[key]);
}

/** Names an event in the log (protocol/agent §12.6). */
export function eventText(event: HandlerEvent): string {
  switch (event.type) {
    case 'user':
      return `user-event: ${printable(event.name)}`;
    case 'query':
      return `query: ${printable(event.name)}`;
    case 'schedule':
      return `schedule: ${new Date(event.scheduledAt).toISOString()}`;
    default:
      return event.type;
  }
}
