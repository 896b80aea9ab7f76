import type { SwimOptions } from '../swim/options.js';
import type { Tags } from './member.js';

/**
 * All options of a node (protocol/serf §21). Durations are in milliseconds. See `serfDefaults` for
 * the defaults.
 */
export interface SerfOptions {
  readonly swim: SwimOptions;
  readonly tags: Tags;
  /**
   * The Serf protocol version that this node uses, 2 to 5. Below 3, the role is the only tag that
   * is sent.
   */
  readonly protocol: number;
  /** Whether this node asks other members to watch it for a crash (protocol/serf §26.2). */
  readonly crashWatch: boolean;
  /** How long a leave, a forced leave or a tag update waits for its message to be broadcast. */
  readonly broadcastTimeoutMs: number;
  /** How long a leaving node keeps running to answer probes until its leave has spread. */
  readonly leavePropagateDelayMs: number;
  /** How often to remove expired failed and left members. */
  readonly reapIntervalMs: number;
  /** How often to try reconnecting to a failed member. */
  readonly reconnectIntervalMs: number;
  /**
   * How often this node tries to reach lost peers and missing seeds, after its first quick retries.
   * 0 disables this, and the pings to failed members.
   */
  readonly healIntervalMs: number;
  /**
   * Seed addresses (`host` or `host:port`). The node keeps retrying any that don't belong to a
   * known live member. `Cluster` adds the addresses of `join`.
   */
  readonly seeds: readonly string[];
  /**
   * Whether the first contact with a seed replays past user events, like a join with `replay`.
   * Later contacts always do, because they heal a partition during which this node may have missed
   * events.
   */
  readonly replaySeeds: boolean;
  /** How long a failed member stays in the member list before it is reaped. */
  readonly reconnectTimeoutMs: number;
  /** How long a member that left stays in the member list before it is reaped. */
  readonly tombstoneTimeoutMs: number;
  /** A failed member that comes back within this time counts as a flap in the metrics. */
  readonly flapTimeoutMs: number;
  /** How long to buffer a join or leave intent for a node that isn't known yet. */
  readonly recentIntentTimeoutMs: number;
  /** How often to check and prune the broadcast queues. */
  readonly queueCheckIntervalMs: number;
  /** The number of queued messages at which a warning is logged. */
  readonly queueDepthWarning: number;
  /** The number of messages that each broadcast queue is pruned to. */
  readonly maxQueueDepth: number;
  /** Disables computing and sending network coordinates. */
  readonly disableCoordinates: boolean;
  /**
   * If above 0, a queue may hold this many messages or twice the number of members, whichever is
   * greater, and `maxQueueDepth` is ignored.
   */
  readonly minQueueDepth: number;
  /**
   * The maximum size of an outgoing user event in bytes, up to 9,216. It applies both to the name
   * and payload combined and to the encoded event.
   */
  readonly userEventSizeLimit: number;
  /** The maximum encoded size of an outgoing query, in bytes. */
  readonly querySizeLimit: number;
  /**
   * The maximum encoded size of a response sent over UDP, in bytes. It also applies to relayed
   * copies. A response whose packet would exceed 1,232 bytes is sent over TCP in any case.
   */
  readonly queryResponseSizeLimit: number;
  /** The maximum size of a response sent over TCP, in bytes, up to 16 MiB. */
  readonly queryResponseStreamLimit: number;
  /**
   * Scales the default query timeout, which is `gossipIntervalMs * queryTimeoutMult *
   * ceil(log10(members + 1))`.
   */
  readonly queryTimeoutMult: number;
  /** If true, this node keeps its name without a vote when another node claims the same name. */
  readonly disableNameResolution: boolean;
  /** If true, this node accepts a key that it would lose in a restart without a warning, as Serf does. */
  readonly disableKeyWarning: boolean;
  /**
   * If true, new messages wait for the next gossip interval, as in Serf, instead of being sent
   * immediately. Other members then take this node for a Serf member, so it neither watches for
   * crashes nor is watched.
   */
  readonly disableBursts: boolean;
  /** Set by the agent. Otherwise, other members don't wait for this node when they ask plugins. */
  readonly hasAgent: boolean;
}

/**
 * The default for each of the `SerfOptions`. Options that also exist in Serf use Serf's defaults.
 */
export const serfDefaults = {
  tags: {},
  protocol: 5,
  crashWatch: true,
  broadcastTimeoutMs: 5_000,
  leavePropagateDelayMs: 1_000,
  reapIntervalMs: 15_000,
  reconnectIntervalMs: 30_000,
  healIntervalMs: 30_000,
  seeds: [],
  replaySeeds: false,
  reconnectTimeoutMs: 86_400_000,
  tombstoneTimeoutMs: 86_400_000,
  flapTimeoutMs: 60_000,
  recentIntentTimeoutMs: 300_000,
  queueCheckIntervalMs: 30_000,
  queueDepthWarning: 128,
  maxQueueDepth: 4_096,
  minQueueDepth: 0,
  disableCoordinates: false,
  userEventSizeLimit: 512,
  querySizeLimit: 1_024,
  queryResponseSizeLimit: 1_024,
  queryResponseStreamLimit: 1_048_576,
  queryTimeoutMult: 16,
  disableNameResolution: false,
  disableKeyWarning: false,
  disableBursts: false,
  hasAgent: false,
} as const satisfies Omit<SerfOptions, 'swim'>;
