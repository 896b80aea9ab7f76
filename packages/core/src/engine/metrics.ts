import type { Connection } from '../net/connection.js';
import type { SerfEvent } from '../serf/event.js';
import type { SerfCounters } from '../serf/node-statistics.js';
import type { SerfNode } from '../serf/serf-node.js';
import type { NodeMetrics } from '../swim/node-metrics.js';
import { lengthOf } from '../wire/encryption.js';

const memberMetrics = {
  'member-join': 'serf.member.join',
  'member-leave': 'serf.member.left',
  'member-failed': 'serf.member.failed',
  'member-update': 'serf.member.update',
  'member-reap': undefined,
} as const;

/** Counts an event that is delivered to the application. */
export function countEvent(metrics: NodeMetrics, event: SerfEvent): void {
  if ('members' in event) {
    const name = memberMetrics[event.type];
    if (name !== undefined) for (const _ of event.members) metrics.add(name);
    return;
  }
  const name = event.type === 'user' ? 'serf.events' : 'serf.queries';
  metrics.add(name);
  metrics.add(name, 1, event.name);
}

/** The node's internal counters, by metric name. */
const nodeCounters = {
  'serf.query_acks': ({ queryAcks }) => queryAcks,
  'serf.query_duplicate_acks': ({ queryDuplicateAcks }) => queryDuplicateAcks,
  'serf.query_responses': ({ queryResponses }) => queryResponses,
  'serf.query_duplicate_responses': ({ queryDuplicateResponses }) => queryDuplicateResponses,
  'serf.member.flap': ({ flaps }) => flaps,
  'serf.coordinate.rejected': ({ coordinates }) => coordinates.rejected,
  'serf.coordinate.zero-rtt': ({ coordinates }) => coordinates.zeroRtts,
  bad_messages: ({ badMessages }) => badMessages,
  old_events: ({ oldEvents }) => oldEvents,
  old_queries: ({ oldQueries }) => oldQueries,
  flaps: ({ flaps }) => flaps,
  refused_intents: ({ intentsRefused }) => intentsRefused,
  dropped_intents: ({ intentsDropped }) => intentsDropped,
  dropped_event_messages: ({ eventsDropped }) => eventsDropped,
  dropped_query_messages: ({ queriesDropped }) => queriesDropped,
  rejected_coordinates: ({ coordinates }) => coordinates.rejected,
  lost_peers: ({ lostPeers }) => lostPeers,
} satisfies Readonly<Record<string, (counters: SerfCounters) => number>>;

/** Exposes the counters of the node and its UDP socket through the metrics registry. */
export function observeNode(
  node: Pick<SerfNode, 'metrics' | 'membership' | 'counters'>,
  udp: { readonly received: number; readonly sendsDropped: number; readonly sendErrors: number },
): void {
  const { metrics, membership } = node;
  metrics.observe('memberlist.health.score', () => membership.healthScore);
  for (const state of ['alive', 'dead', 'left', 'suspect'] as const) {
    const count = () =>
      [...membership.allMembers()].filter((member) => member.state === state).length;
    metrics.observe('memberlist.node.instances', count, state);
  }
  metrics.observe('dropped_broadcasts', () => membership.droppedBroadcasts);
  metrics.observe('packets_received', () => udp.received);
  metrics.observe('dropped_sends', () => udp.sendsDropped);
  metrics.observe('failed_sends', () => udp.sendErrors);
  for (const [name, read] of Object.entries(nodeCounters)) {
    metrics.observe(name as keyof typeof nodeCounters, () => read(node.counters));
  }
}

/** Wraps a connection to count the bytes written. */
export function countedConnection(connection: Connection, metrics: NodeMetrics): Connection {
  return {
    remote: connection.remote,
    read: (missingBytes) => connection.read(missingBytes),
    write: (...pieces) => {
      metrics.add('memberlist.tcp.sent', lengthOf(pieces));
      return connection.write(...pieces);
    },
    expireAfter: (timeoutMs) => connection.expireAfter(timeoutMs),
    keepAlive: (idleMs) => connection.keepAlive(idleMs),
    finish: () => connection.finish(),
    destroy: () => connection.destroy(),
  };
}
