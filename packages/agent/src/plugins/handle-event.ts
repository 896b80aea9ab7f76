import { createHash, randomUUID } from 'node:crypto';
import type { MemberEvent, Payload, QueryEvent } from '@tserf/core';
import { withJson } from '@tserf/core/internal';
import type { HandlerEvent } from '../node/events/event-pattern.js';
import { reasonOf } from '../system/reason-of.js';
import type { HandlerFunctions } from './define-handler.js';
import type { EventContext } from './handler-context.js';

/** Calls the plugin's callback for an event, and responds to a query with the return value. */
export async function handleEvent(
  functions: HandlerFunctions,
  event: HandlerEvent,
  context: EventContext,
): Promise<void> {
  if (event.type === 'user') await functions.onUser?.(event, context);
  else if (event.type === 'query') {
    const result = await functions.onQuery?.(event, context);
    const answer = checkedPayload(result, 'the result of onQuery');
    if (answer !== undefined) await respond(event, answer);
  } else if (event.type === 'schedule') {
    if (!functions.onSchedule)
      throw new Error('the plugin has a schedule, but no onSchedule function');
    await functions.onSchedule(event, context);
  } else await functions.onMembers?.(event, context);
}

/**
 * Checks a payload's type at runtime, because JavaScript plugins can pass anything. The test kit
 * runs the same check as the agent, so that tests catch the error.
 */
function checkedPayload(value: unknown, what: string): Payload {
  if (value === undefined || value === null) return undefined;
  if (typeof value === 'string' || value instanceof Uint8Array) return value;
  throw new TypeError(`${what} must be a string or bytes, got ${typeof value}`);
}

/** Validates a payload, encoding objects and numbers as JSON. */
export function jsonPayload(value: unknown, what = 'payload'): Payload {
  return checkedPayload(withJson(value as Payload), what);
}

async function respond(query: QueryEvent, answer: Payload): Promise<void> {
  try {
    await query.respond(answer);
  } catch (error) {
    // Serf's error message says "key query" for every kind of query.
    const reason = reasonOf(error).replace('failed to respond to key query: ', '');
    throw new Error(`the response was not sent: ${reason}`);
  }
}

/**
 * Hashes `eventIdOf` to 22 characters, because event names can be long and contain any character.
 */
export function eventKeyOf(event: HandlerEvent): string {
  return createHash('sha256').update(eventIdOf(event)).digest('base64').slice(0, 22);
}

const memberEventIds = new WeakMap<MemberEvent, string>();

/**
 * Returns an ID that is stable across redeliveries. Every member derives the same ID for a user
 * event, query or scheduled run. Membership events have no cluster-wide ID.
 */
export function eventIdOf(event: HandlerEvent): string {
  if (event.type === 'schedule') return `schedule:${event.scheduledAt}`;
  if (event.type === 'query') return `query:${event.name}:${event.ltime}:${event.id}`;
  if (event.type === 'user') {
    // Include the ID, because targeted events use the query Lamport clock, so their times may
    // collide with those of other events.
    if (event.id !== undefined) return `user:${event.name}:${event.ltime}:${event.id}`;
    const digest = createHash('sha256')
      .update(event.payload ?? '')
      .digest('hex');
    return `user:${event.name}:${event.ltime}:${digest.slice(0, 16)}`;
  }
  const id = memberEventIds.get(event) ?? `${event.type}:${randomUUID()}`;
  memberEventIds.set(event, id);
  return id;
}
