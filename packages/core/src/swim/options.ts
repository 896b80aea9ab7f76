import type { NodeVersions } from '../wire/versions.js';

/**
 * The timing settings of the gossip protocol. Durations are in milliseconds. See `profiles` for the
 * presets (protocol/membership §23).
 */
export interface SwimProfile {
  /** The timeout for a TCP stream, from dialing to closing. */
  readonly streamTimeoutMs: number;
  /** The number of members that are asked for an indirect probe. */
  readonly indirectChecks: number;
  /** Scales how often a broadcast is sent: `retransmitMult * ceil(log10(members + 1))` times. */
  readonly retransmitMult: number;
  /**
   * Scales the minimum suspicion timeout: `suspicionMult * max(1, log10(members))` probe intervals.
   */
  readonly suspicionMult: number;
  /** The timeout of an unconfirmed suspicion, as a multiple of the minimum. */
  readonly suspicionMaxTimeoutMult: number;
  /**
   * The interval between full state exchanges. It is scaled up above 32 members. 0 disables them.
   */
  readonly pushPullIntervalMs: number;
  /** The interval between probes. 0 disables them. */
  readonly probeIntervalMs: number;
  /**
   * How long to wait for a direct ack. Must be shorter than `probeIntervalMs`, because indirect
   * probes and the TCP fallback use the rest of the interval.
   */
  readonly probeTimeoutMs: number;
  /** The maximum factor by which an unhealthy node lengthens its probe rounds (Lifeguard). */
  readonly awarenessMaxMultiplier: number;
  /** The number of members that get a packet in each gossip round. */
  readonly gossipNodes: number;
  /** The interval between gossip rounds. 0 disables them. */
  readonly gossipIntervalMs: number;
  /**
   * How long dead members keep receiving gossip (so that they can refute) and stay in the
   * membership layer's list.
   */
  readonly gossipToTheDeadMs: number;
}

const lan: SwimProfile = {
  streamTimeoutMs: 10_000,
  indirectChecks: 3,
  retransmitMult: 4,
  suspicionMult: 4,
  suspicionMaxTimeoutMult: 6,
  pushPullIntervalMs: 30_000,
  probeIntervalMs: 1_000,
  probeTimeoutMs: 500,
  awarenessMaxMultiplier: 8,
  gossipNodes: 3,
  gossipIntervalMs: 200,
  gossipToTheDeadMs: 30_000,
};

/** Serf's timing presets: `lan` (the default), `wan`, and `local` for a single machine. */
export const profiles = {
  lan,
  wan: {
    ...lan,
    streamTimeoutMs: 30_000,
    suspicionMult: 6,
    pushPullIntervalMs: 60_000,
    probeIntervalMs: 5_000,
    probeTimeoutMs: 3_000,
    gossipNodes: 4,
    gossipIntervalMs: 500,
    gossipToTheDeadMs: 60_000,
  },
  local: {
    ...lan,
    streamTimeoutMs: 1_000,
    indirectChecks: 1,
    retransmitMult: 2,
    suspicionMult: 3,
    pushPullIntervalMs: 15_000,
    probeTimeoutMs: 200,
    gossipIntervalMs: 100,
    gossipToTheDeadMs: 15_000,
  },
} as const satisfies Record<string, SwimProfile>;

/** The name of one of the `profiles`. */
export type ProfileName = keyof typeof profiles;

export interface SwimOptions extends SwimProfile {
  readonly name: string;
  /**
   * This node's address in the encoding that other members expect, which is 16 bytes if the node is
   * bound to 0.0.0.0 (protocol/wire §3).
   */
  readonly address: Uint8Array;
  readonly port: number;
  readonly versions: NodeVersions;
  /**
   * The maximum size in bytes of a gossip packet with a single message. A packet with several has
   * at most 1,232 bytes.
   */
  readonly packetBudgetBytes: number;
  /**
   * The initial per-packet overhead of the label and encryption. The `packetOverhead` input changes
   * it.
   */
  readonly packetOverheadBytes: number;
  /** Disables the TCP fallback for probes. */
  readonly disableStreamProbes: boolean;
  /**
   * Maximum length of the broadcast queue. On overflow, the most-transmitted messages are dropped
   * and counted.
   */
  readonly broadcastQueueLimit: number;
  /** Maximum number of members. At the limit, new names are rejected and counted. */
  readonly memberLimit: number;
  /** The CIDR ranges or single addresses allowed for members. Empty allows all. */
  readonly allowedNetworks: readonly string[];
}
