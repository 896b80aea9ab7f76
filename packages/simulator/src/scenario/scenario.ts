import type {
  KeyOperation,
  MemberEventType,
  ProfileName,
  QueryRequest,
  SerfOptions,
  SwimOptions,
  SwimProfile,
  Tagged,
  Tags,
} from '@tserf/core/pure';
import type { NetworkModel, Nodes } from '../network/network.js';

/**
 * Describes a cluster, its network and the faults to inject. Times are in virtual milliseconds from
 * the start.
 */
export interface Scenario {
  readonly name: string;
  /** The number of nodes at the start, named `n1`, `n2`, … */
  readonly nodes: number;
  /** The timing profile of every node. Default: `lan`. */
  readonly profile?: ProfileName;
  /** Options that differ from the profile. */
  readonly swim?: Partial<SwimProfile & Pick<SwimOptions, 'disableStreamProbes'>>;
  readonly serf?: Partial<Omit<SerfOptions, 'swim' | 'tags' | 'seeds' | 'crashWatch'>>;
  /** Whether the nodes ask to be watched for a crash, or the names of those that do. Default: true. */
  readonly crashWatch?: boolean | readonly string[];
  readonly tags?: Tags;
  /**
   * Whether every second node spreads new messages only on gossip ticks, as Serf does. Like
   * Serf, those nodes neither watch for crashes nor are watched. Default: false.
   */
  readonly mixedWithSerf?: boolean;
  /**
   * Whether packets are encrypted, initially with key number 1. Default: false, which is faster.
   */
  readonly encryption?: boolean;
  /** The fault-free network, as overrides of `healthyNetwork`. */
  readonly network?: Partial<NetworkModel>;
  /** How many of the first nodes act as seeds for the others. Default: 3. */
  readonly seeds?: number;
  /** Whether nodes keep retrying missing seeds. Default: true. */
  readonly returnToSeeds?: boolean;
  /**
   * Whether nodes keep snapshots. A restarted node then keeps its clocks and rejoins the members
   * that it last knew instead of the seeds. Default: false.
   */
  readonly snapshots?: boolean;
  /** The nodes start at random times within this period. Default: 2,000. */
  readonly startWindowMs?: number;
  /** The delay before a failed join is retried. Default: 2,000. */
  readonly retryJoinMs?: number;
  /**
   * How the nodes encode their IPv4 addresses. Default: `mixed`, where some use 4 bytes and others
   * 16.
   */
  readonly addressBytes?: 4 | 16 | 'mixed';
  /**
   * Whether packets are compressed. Default: false, which is faster and doesn't affect protocol
   * behavior.
   */
  readonly compression?: boolean;
  /**
   * The types of member events to record in the result. Default: all, which can be millions in a
   * large cluster.
   */
  readonly record?: readonly MemberEventType[];
  /**
   * Whether to check the invariants after each step and hash the history, which costs time and
   * memory. Default: true.
   */
  readonly isChecked?: boolean;
  readonly steps?: readonly Step[];
  /**
   * The duration of the fault period. When it ends, cuts are repaired, paused nodes resume, and the
   * network returns to its initial state.
   */
  readonly runMs: number;
  /**
   * The time allowed for the views to converge after the fault period. The run ends once they do. 0
   * skips the comparison. Default: 180,000.
   */
  readonly settleMs?: number;
  /** How long the agreement must last. Default: 5,000. */
  readonly holdMs?: number;
}

/** A fault and its start time. It lasts for `forMs`, or until the end of the fault period. */
export type Step = { readonly atMs: number } & Fault;

/** A fault or an application action. The `do` field selects the kind. */
export type Fault = Tagged<
  {
    /** Starts a node that is not running. It keeps its address unless `address` is `new`. */
    start: { node: string; address?: 'same' | 'new'; tags?: Tags };
    /**
     * Kills the process. With `silent`, the whole machine is down, so its connections aren't
     * closed, and new ones time out instead of being refused.
     */
    crash: { node: string; silent?: boolean };
    /** Kills the process and starts a new one. */
    restart: { node: string; address?: 'same' | 'new' };
    /** Leaves gracefully and then exits. */
    leave: { node: string };
    forceLeave: { node: string; target: string; prune?: boolean };
    setTags: { node: string; tags: Tags };
    /**
     * Sends a user event. Events with the same name, payload and Lamport time are deduplicated, so
     * give each one a unique name.
     */
    event: { node: string; name: string };
    /** Sends `count` user events at once, each with a payload of `bytes`. */
    burst: { node: string; name: string; count: number; bytes: number };
    /** Sends a query. Every node immediately responds with its name. */
    query: { node: string; name: string } & Partial<
      Pick<QueryRequest, 'timeoutMs' | 'relayFactor' | 'filterNodes' | 'filterTags' | 'endEarly'>
    >;
    /** Performs a key operation on all nodes. Keys are identified by number. */
    keys: { node: string; operation: KeyOperation; key?: number };
    /**
     * Pauses the process, like SIGSTOP or a blocked event loop. Packets wait in the socket buffer,
     * the kernel accepts connections, and timers become due. `first` determines what runs first on
     * resume; in production, that is packets.
     */
    pause: { node: string; forMs?: number; first?: 'packets' | 'timers' };
    /** Repeatedly pauses the process for `stallMs` and resumes it for `runMs`. */
    stutter: { node: string; stallMs: number; runMs: number; forMs?: number };
    /** Delays packets to the process, but not its timers. */
    latePackets: { node: string; byMs: number; forMs?: number };
    /** Adds one-way latency to all traffic from and to the node. */
    distance: { node: string; latencyMs: number; forMs?: number };
    /** Blocks packets in one direction. */
    cut: { from: Nodes; to: Nodes; forMs?: number; sendErrors?: boolean };
    /** Loses a share of the packets in one direction. `loss` ranges from 0 to 1. */
    loss: { from: Nodes; to: Nodes; loss: number; forMs?: number };
    /**
     * Rejects traffic in one direction, like a firewall. New connections are refused, and
     * established ones are reset at their next keep-alive probe. Datagrams are dropped, unless
     * `tcpOnly` is set. With `nearSender`, a refusal arrives at once instead of after a round trip.
     */
    reject: { from: Nodes; to: Nodes; tcpOnly?: boolean; nearSender?: boolean; forMs?: number };
    /** Resets the lasting connections from and to these nodes, as a service mesh may. */
    resetConnections: { nodes: Nodes };
    /** Closes the lasting connections from and to these nodes in an orderly way, as a proxy may. */
    closeConnections: { nodes: Nodes };
    /** Drops the lasting connections from and to these nodes silently, as a NAT gateway may. */
    dropConnections: { nodes: Nodes };
    /** Accepts connections to the node's port even while its process is down, as Docker does. */
    proxy: { node: string; forMs?: number };
    /** Blocks packets between groups. Unlisted nodes together form one more group. */
    partition: { groups: readonly (readonly string[])[]; forMs?: number };
    /** Changes the quality of the network for a while. */
    network: { network: Partial<NetworkModel>; forMs?: number };
  },
  'do'
>;

/** Returns the test key with the given number. */
export function keyOf(number: number): Uint8Array {
  return new Uint8Array(32).fill(number);
}

/** The names of the first `count` nodes. */
export function nodeNames(count: number): string[] {
  return Array.from({ length: count }, (_, index) => `n${index + 1}`);
}
