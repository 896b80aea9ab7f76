import type { NodeParts } from './node-parts.js';

/** Totals since the node was created. */
export type SerfCounters = ReturnType<typeof countersOf>;

export function countersOf(parts: NodeParts) {
  const { context, members, events, receivedQueries, sentQueries, queues } = parts;
  const { counts } = sentQueries;
  return {
    flaps: members.flaps,
    badMessages: context.badMessages,
    /** User events delivered, including this node's own. */
    userEvents: events.delivered,
    /** Queries addressed to this node, including its own. */
    queries: receivedQueries.handled,
    /** Events and queries that were too old to deduplicate (protocol/serf §13.2, §14.4). */
    oldEvents: events.seen.tooOld,
    oldQueries: receivedQueries.seen.tooOld,
    /** Acks and responses to this node's queries. Duplicates are counted separately. */
    queryAcks: counts.acks,
    queryDuplicateAcks: counts.duplicateAcks,
    queryResponses: counts.responses,
    queryDuplicateResponses: counts.duplicateResponses,
    intentsRefused: members.intentsRefused,
    /** Messages that were dropped because their queue was too long. */
    intentsDropped: queues.intents.dropped,
    eventsDropped: queues.events.dropped,
    queriesDropped: queues.queries.dropped,
    coordinates: parts.coordinates.counters,
    lostPeers: parts.healing.lostPeers,
  };
}

/**
 * Statistics as decimal strings, under Serf's keys (protocol/serf §20.1). The shell adds
 * `encrypted`.
 */
export function statsOf(parts: NodeParts): Record<string, string> {
  const { context, members, intents, events, receivedQueries, queues, coordinates } = parts;
  const numbers = {
    members: members.size,
    failed: members.failedCount,
    left: members.leftCount,
    health_score: context.swim.healthScore,
    member_time: intents.clock.time,
    event_time: events.seen.clock.time,
    query_time: receivedQueries.seen.clock.time,
    intent_queue: queues.intents.length,
    event_queue: queues.events.length,
    query_queue: queues.queries.length,
    ...(coordinates.areEnabled && { coordinate_resets: coordinates.counters.resets }),
  };
  return Object.fromEntries(Object.entries(numbers).map(([key, value]) => [key, String(value)]));
}

/** Records the current length of each queue in the metrics. */
export function measureQueues({ context, queues }: NodeParts): void {
  const { metrics, queuedBroadcasts } = context.swim;
  metrics.add('serf.queue.Intent', queues.intents.length);
  metrics.add('serf.queue.Event', queues.events.length);
  metrics.add('serf.queue.Query', queues.queries.length);
  metrics.add('memberlist.queue.broadcasts', queuedBroadcasts);
}
