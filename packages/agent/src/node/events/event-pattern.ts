import { isMemberEventType, type MemberEventType } from '@tserf/client/protocol';
import type { ClusterEvent } from '@tserf/core';
import { printable } from '@tserf/core/internal';

/** The event for a run that a handler's `every` or `cron` schedule triggered. */
export interface ScheduleEvent {
  readonly type: 'schedule';
  /**
   * The scheduled time of this run, in milliseconds since the epoch. It stays the same across
   * retries and failover.
   */
  readonly scheduledAt: number;
}

/** Any event that can trigger a handler. */
export type HandlerEvent = ClusterEvent | ScheduleEvent;

/** One element of a handler's filter (protocol/agent §15.1). */
export interface EventPattern {
  readonly event: MemberEventType | 'user' | 'query' | '*';
  /** Name of a user event or query; empty matches every name. */
  readonly name: string;
}

/** A filter element as written in `on:`. */
export type EventForm =
  MemberEventType | '*' | 'user' | 'query' | `user:${string}` | `query:${string}`;

/** All valid forms, for error messages. */
export const eventForms =
  '*, user, user:NAME, query, query:NAME, member-join, member-leave, member-failed, member-update or member-reap';

/**
 * Parses one element such as `member-join`, `user:deploy` or `*`. Whitespace and case are
 * significant, and a name may contain any character. Returns undefined for an unknown event.
 */
export function parseEventPattern(element: string): EventPattern | undefined {
  const [, kind, name = ''] = /^(user|query)(?::(.*))?$/s.exec(element) ?? [];
  if (kind === 'user' || kind === 'query') return { event: kind, name };
  if (element === '*' || isMemberEventType(element)) return { event: element, name: '' };
  return undefined;
}

/**
 * Explains why an element of `on` would not match what its author means. Because a name may contain
 * any character, `parseEventPattern` accepts most of these.
 */
export function patternMistake(element: string): string | undefined {
  const shown = `'${printable(element)}'`;
  if (/,|\s(user:|query:|member-)/.test(element))
    return `${shown} is read as one event (for several, write a list, such as [user:a, query:b])`;
  const { event, name = '' } = parseEventPattern(element) ?? {};
  if (name.includes('*'))
    return `${shown} has a wildcard, but names must match exactly (for all names, write ${event})`;
  return name === name.trim() ? undefined : `${shown} has a space before or after the name`;
}

/** The part of an event that a pattern is compared with. */
export interface NamedEvent {
  readonly type: MemberEventType | 'user' | 'query';
  /** Only user events and queries have a name. */
  readonly name?: string;
}

export function matchesEvent({ event, name }: EventPattern, actual: NamedEvent): boolean {
  if (event === '*') return true;
  return event === actual.type && (name === '' || name === actual.name);
}

/** Decides whether a stream receives an event. */
export type EventFilter = (event: ClusterEvent) => boolean;

/**
 * Parses a list such as `member-join,user:deploy,query` (protocol/rpc §8.7). An empty list means
 * `*`. Whitespace is not trimmed. Returns undefined if any entry is invalid.
 */
export function parseEventFilter(list: string): EventFilter | undefined {
  const patterns = [...new Set((list || '*').split(','))].map(parseEventPattern);
  if (patterns.includes(undefined)) return undefined;
  return (event) => patterns.some((pattern) => pattern && matchesEvent(pattern, event));
}

/**
 * Returns the keys that have no effect because the handler handles only membership events or
 * scheduled runs. Those have no sender and are not redelivered after a restart. `events` includes
 * `schedule` if the handler has a schedule.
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
