import { type Payload, QueryEvent } from '@tserf/core';
import { within } from '@tserf/core/internal';

/** A plugin that is busy for longer is left out. The tag `down` still names its services that are down. */
const limitMs = 1_500;

/**
 * Answers the query for the services of this node. Several plugins watch services, and a node answers a query once, so the agent joins
 * their lists.
 *
 * @param ask hands a query to the plugins, and resolves when they have handled it
 */
export async function collectServices(
  { name, from, deadline }: QueryEvent,
  ask: (query: QueryEvent) => Promise<unknown>,
): Promise<string> {
  const services: unknown[] = [];
  const respond = async (answer: Payload) => {
    services.push(...JSON.parse(Buffer.from(answer ?? '').toString()).services);
  };
  await within(limitMs, ask(new QueryEvent({ name, from, deadline, respond })), undefined);
  return JSON.stringify({ services });
}
