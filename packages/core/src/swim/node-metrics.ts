import type { Metrics, MetricTable } from './metrics.js';

/**
 * Every metric of a node. To add a counter, add a row and call `metrics.add(name)` where it counts.
 *
 * Give it a name without dots: then statsd, statsite, SIGUSR1 and `tserf info` show it. Names with dots are Serf's
 * (protocol/agent §13.2); `tserf info` does not show them.
 */
export const nodeMetrics = {
  // Membership
  'memberlist.health.score': 'gauge',
  /** Members by state. */
  'memberlist.node.instances': 'gauge',
  /** Messages that changed what this node knows about a member. */
  'memberlist.msg.alive': 'counter',
  'memberlist.msg.suspect': 'counter',
  'memberlist.msg.dead': 'counter',
  /** Probes without any answer. */
  'memberlist.degraded.probe': 'counter',
  /** Members that were declared failed before enough other members confirmed the suspicion. */
  'memberlist.degraded.timeout': 'counter',
  'memberlist.queue.broadcasts': 'sample',
  /** Milliseconds of each probe, gossip round, and state exchange that this node began. */
  'memberlist.probeNode': 'sample',
  'memberlist.gossip': 'sample',
  'memberlist.pushPullNode': 'sample',
  /** Milliseconds until the direct answer to a probe. Serf does not have it. */
  'tserf.rtt': 'sample',
  dropped_broadcasts: 'counter',
  /** By reason. */
  refused_message: 'counter',

  // Events, queries and members
  /** Delivered to the application: all, and by name. */
  'serf.events': 'counter',
  'serf.queries': 'counter',
  'serf.query_acks': 'counter',
  'serf.query_duplicate_acks': 'counter',
  'serf.query_responses': 'counter',
  'serf.query_duplicate_responses': 'counter',
  'serf.member.join': 'counter',
  'serf.member.left': 'counter',
  'serf.member.failed': 'counter',
  'serf.member.update': 'counter',
  'serf.member.flap': 'counter',
  /** Bytes of each message. */
  'serf.msgs.received': 'sample',
  'serf.msgs.sent': 'sample',
  /** Messages that wait to be sent. */
  'serf.queue.Intent': 'sample',
  'serf.queue.Event': 'sample',
  'serf.queue.Query': 'sample',
  flaps: 'counter',
  bad_messages: 'counter',
  old_events: 'counter',
  old_queries: 'counter',
  refused_intents: 'counter',
  dropped_intents: 'counter',
  dropped_event_messages: 'counter',
  dropped_query_messages: 'counter',
  lost_peers: 'gauge',

  // Coordinates
  /** How far this node moved with each round trip, in milliseconds. */
  'serf.coordinate.adjustment-ms': 'sample',
  'serf.coordinate.rejected': 'counter',
  'serf.coordinate.zero-rtt': 'counter',
  rejected_coordinates: 'counter',

  // Network
  /** Bytes. */
  'memberlist.udp.sent': 'counter',
  'memberlist.udp.received': 'counter',
  'memberlist.tcp.sent': 'counter',
  /** Connections. */
  'memberlist.tcp.accept': 'counter',
  'memberlist.tcp.connect': 'counter',
  /** Bytes of the last state that this node sent, and of each that it received. */
  'memberlist.size.local': 'gauge',
  'memberlist.size.remote': 'sample',
  packets_received: 'counter',
  dropped_sends: 'counter',
  failed_sends: 'counter',
  /** By reason. */
  refused_packet: 'counter',
  refused_stream: 'counter',
  refused_source: 'counter',
  dropped_streams: 'counter',
  dropped_push_pulls: 'counter',
  sent_user_streams: 'counter',
  failed_user_streams: 'counter',
  dropped_user_streams: 'counter',
  encryption_failures: 'counter',

  /** Timers that are not due yet. */
  timers: 'gauge',

  // Files
  'serf.snapshot.appendLine': 'sample',
  'serf.snapshot.compact': 'sample',
  snapshot_bytes: 'gauge',
  snapshot_lines: 'counter',
  snapshot_compactions: 'counter',
  snapshot_errors: 'counter',
  snapshot_unwritable_names: 'counter',
  failed_keyring_writes: 'counter',

  // The way to the application
  dropped_events: 'counter',
  dropped_log_lines: 'counter',
  dropped_query_answers: 'counter',
  dropped_deliveries: 'counter',
  unanswered_queries: 'counter',
} as const satisfies MetricTable;

export type NodeMetrics = Metrics<typeof nodeMetrics>;
