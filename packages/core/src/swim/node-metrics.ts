import type { Metrics, MetricTable } from './metrics.js';

/**
 * All metrics of a node. To add a counter, add a row here and call `metrics.add(name)`.
 *
 * The comment above a row is its description in docs/reference/metrics.md.
 *
 * Choose a name without dots, so that statsd, statsite, SIGUSR1 and `tserf info` all show it.
 * Names with dots come from Serf (protocol/agent §13.2) and aren't shown by `tserf info`.
 */
export const nodeMetrics = {
  // Membership
  /** This node's Lifeguard health score, from 0 (healthy) to 8. */
  'memberlist.health.score': 'gauge',
  /** Members by state, with the suffix `.alive`, `.suspect`, `.dead` or `.left`. */
  'memberlist.node.instances': 'gauge',
  /** Alive messages that changed this node's view of a member. */
  'memberlist.msg.alive': 'counter',
  /** Suspect messages that changed this node's view of a member. */
  'memberlist.msg.suspect': 'counter',
  /** Dead messages that changed this node's view of a member. */
  'memberlist.msg.dead': 'counter',
  /** Probes that got no response. */
  'memberlist.degraded.probe': 'counter',
  /** Members declared failed before enough others confirmed the suspicion. */
  'memberlist.degraded.timeout': 'counter',
  /** Membership messages waiting to be gossiped. */
  'memberlist.queue.broadcasts': 'sample',
  /** Duration of a probe, in milliseconds. */
  'memberlist.probeNode': 'sample',
  /** Duration of a gossip round, in milliseconds. */
  'memberlist.gossip': 'sample',
  /** Duration of a push/pull that this node started, in milliseconds. */
  'memberlist.pushPullNode': 'sample',
  /** Round-trip time of a direct probe, in milliseconds. Serf does not have this metric. */
  'tserf.rtt': 'sample',
  /** Members that this node declared failed at once, because it saw their process end. */
  detected_crashes: 'counter',
  /** Times that this node learned that other members had declared it failed. */
  declared_failed: 'counter',
  /** Membership messages dropped because the gossip queue was full. */
  dropped_broadcasts: 'counter',
  /** Messages that were rejected, by reason. */
  refused_message: 'counter',

  // Events, queries and members
  /** User events delivered, in total and with the event name as a suffix. */
  'serf.events': 'counter',
  /** Queries delivered, in total and with the query name as a suffix. */
  'serf.queries': 'counter',
  /** Acknowledgments of this node's queries. */
  'serf.query_acks': 'counter',
  /** Duplicate acknowledgments of this node's queries. */
  'serf.query_duplicate_acks': 'counter',
  /** Responses to this node's queries. */
  'serf.query_responses': 'counter',
  /** Duplicate responses to this node's queries. */
  'serf.query_duplicate_responses': 'counter',
  /** Members that joined. */
  'serf.member.join': 'counter',
  /** Members that left. */
  'serf.member.left': 'counter',
  /** Members that failed. */
  'serf.member.failed': 'counter',
  /** Changes to the tags of members. */
  'serf.member.update': 'counter',
  /** Failed members that came back within a minute. */
  'serf.member.flap': 'counter',
  /** Size of a received message, in bytes. */
  'serf.msgs.received': 'sample',
  /** Size of a sent message, in bytes. */
  'serf.msgs.sent': 'sample',
  /** Join and leave intents waiting to be gossiped. */
  'serf.queue.Intent': 'sample',
  /** User events waiting to be gossiped. */
  'serf.queue.Event': 'sample',
  /** Queries waiting to be gossiped. */
  'serf.queue.Query': 'sample',
  /**
   * Failed members that came back within a minute. An increase points to overloaded members or a
   * bad network.
   */
  flaps: 'counter',
  /**
   * Malformed messages. An increase means that another process, or an attacker, is sending to this
   * port.
   */
  bad_messages: 'counter',
  /** Events that were lost, because they arrived too late. Duplicates are not counted. */
  old_events: 'counter',
  /** Queries that were lost, because they arrived too late. Duplicates are not counted. */
  old_queries: 'counter',
  /** Join and leave intents for unknown members that were dropped because the buffer was full. */
  refused_intents: 'counter',
  /** Join and leave intents dropped because the gossip queue was full. */
  dropped_intents: 'counter',
  /** User events dropped because the gossip queue was full. Send fewer events. */
  dropped_event_messages: 'counter',
  /** Queries dropped because the gossip queue was full. Send fewer queries. */
  dropped_query_messages: 'counter',
  /** Former members that this node still tries to contact occasionally. */
  lost_peers: 'gauge',

  // Coordinates
  /** How far a round-trip measurement moved this node's coordinate, in milliseconds. */
  'serf.coordinate.adjustment-ms': 'sample',
  /** Invalid coordinates received from other members. */
  'serf.coordinate.rejected': 'counter',
  /** Round-trip times that were measured as zero. */
  'serf.coordinate.zero-rtt': 'counter',
  /** Invalid coordinates received from other members. */
  rejected_coordinates: 'counter',

  // Network
  /** Bytes sent over UDP. */
  'memberlist.udp.sent': 'counter',
  /** Bytes received over UDP. */
  'memberlist.udp.received': 'counter',
  /** Bytes sent over TCP. */
  'memberlist.tcp.sent': 'counter',
  /** TCP connections accepted. */
  'memberlist.tcp.accept': 'counter',
  /** TCP connections opened. */
  'memberlist.tcp.connect': 'counter',
  /** Size of the state that this node last sent in a push/pull, in bytes. */
  'memberlist.size.local': 'gauge',
  /** Size of the state received in a push/pull, in bytes. */
  'memberlist.size.remote': 'sample',
  /** UDP packets received. This counter should increase steadily. */
  packets_received: 'counter',
  /** Packets dropped because too many were waiting to be sent. */
  dropped_sends: 'counter',
  /** Packets that the operating system failed to send. */
  failed_sends: 'counter',
  /** UDP packets that were rejected, by reason. */
  refused_packet: 'counter',
  /** TCP streams that were rejected, by reason. */
  refused_stream: 'counter',
  /** Input rejected because its source address is not allowed. */
  refused_source: 'counter',
  /** TCP connections closed because the connection limit was reached. */
  dropped_streams: 'counter',
  /** Push/pulls refused because too many were in progress. */
  dropped_push_pulls: 'counter',
  /** Messages sent over TCP: those of requests and streams, direct queries, their responses, and large responses. */
  sent_user_streams: 'counter',
  /** Requests, direct queries and responses that could not be sent over TCP. */
  failed_user_streams: 'counter',
  /** Direct queries and their responses that were dropped because too many were waiting. */
  dropped_user_streams: 'counter',
  /** Messages that could not be decrypted. */
  encryption_failures: 'counter',

  /** Pending timers in the gossip engine. This number should not grow continuously. */
  timers: 'gauge',

  // Files
  /** Duration of a write to the snapshot, in milliseconds. */
  'serf.snapshot.appendLine': 'sample',
  /** Duration of a snapshot compaction, in milliseconds. */
  'serf.snapshot.compact': 'sample',
  /** Size of the snapshot, in bytes. */
  snapshot_bytes: 'gauge',
  /** Lines written to the snapshot. */
  snapshot_lines: 'counter',
  /** Compactions of the snapshot. */
  snapshot_compactions: 'counter',
  /** Failed writes to the snapshot, usually because the disk is full or not writable. */
  snapshot_errors: 'counter',
  /** Members omitted from the snapshot because the file format cannot represent their names. */
  snapshot_unwritable_names: 'counter',
  /** Failed writes to the keyring file. */
  failed_keyring_writes: 'counter',

  // Requests
  /** Duration of a request that this node sent, in milliseconds, with its name as a suffix. */
  'tserf.requests.sent': 'histogram',
  /** Requests of this node that failed, with the name and the error's code as suffixes. */
  'tserf.requests.sent.errors': 'counter',
  /** Duration of a request that this node received, in milliseconds, with its name as a suffix. */
  'tserf.requests.received': 'histogram',
  /** Requests to this node that failed, with the name and the error's code as suffixes. */
  'tserf.requests.received.errors': 'counter',

  // Delivery to the application
  /** Events dropped because the main thread was too busy to receive them. */
  dropped_events: 'counter',
  /** Log lines dropped because the main thread was too busy to receive them. */
  dropped_log_lines: 'counter',
  /** Responses to queries dropped because the main thread was too busy to receive them. */
  dropped_query_answers: 'counter',
  /** Iterators of `cluster.events()` that ended, and query responses that were dropped, because their reader was too slow. */
  dropped_deliveries: 'counter',
  /** Queries left unanswered because too many were already in progress. */
  unanswered_queries: 'counter',
} as const satisfies MetricTable;

export type NodeMetrics = Metrics<typeof nodeMetrics>;
