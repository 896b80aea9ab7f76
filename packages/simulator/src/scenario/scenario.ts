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

/** A cluster, its network, and the faults that happen. Times are virtual milliseconds from the start. */
export interface Scenario {
  readonly name: string;
  /** The number of nodes at the start, named `n1`, `n2`, … */
  readonly nodes: number;
  /** The timing profile of every node. Default: `lan`. */
  readonly profile?: ProfileName;
  /** Options that differ from the profile. */
  readonly swim?: Partial<SwimProfile & Pick<SwimOptions, 'disableStreamProbes'>>;
  readonly serf?: Partial<Omit<SerfOptions, 'swim' | 'tags' | 'seeds'>>;
  readonly tags?: Tags;
  /** Whether every second node spreads new messages as Serf does: at the gossip intervals only. Default: false. */
  readonly mixedWithSerf?: boolean;
  /** Whether packets are encrypted, at first with key 1 of `keyOf`. Default: false, which is faster. */
  readonly encryption?: boolean;
  /** The network without faults, where it differs from `calmNetwork`. */
  readonly network?: Partial<NetworkModel>;
  /** The number of nodes, counted from the first, that all others join. Default: 3. */
  readonly seeds?: number;
  /** Whether nodes contact missing seeds again. Default: true. */
  readonly returnToSeeds?: boolean;
  /**
   * Whether nodes keep snapshots. A restarted node then keeps its clocks and joins its last members instead of the
   * seeds. Default: false.
   */
  readonly snapshots?: boolean;
  /** The nodes start at random times within this period. Default: 2,000. */
  readonly startOverMs?: number;
  /** The pause before a failed join is repeated. Default: 2,000. */
  readonly retryJoinMs?: number;
  /** The form of the nodes' IPv4 addresses. Default: `mixed`, which means 4 bytes for some nodes and 16 for others. */
  readonly addressBytes?: 4 | 16 | 'mixed';
  /** Whether packets are compressed. Default: false, which is faster and changes no decision. */
  readonly compression?: boolean;
  /** The member events in the result. Default: all; a large cluster has millions. */
  readonly record?: readonly MemberEventType[];
  /** Whether the rules are checked after each step, and the history is hashed. Default: true; it takes time and memory. */
  readonly isChecked?: boolean;
  readonly steps?: readonly Step[];
  /**
   * The period with faults. At its end, all faults end: cuts are repaired, paused nodes are resumed, and the network is
   * as at the start.
   */
  readonly runMs: number;
  /**
   * The time for the views to agree after the faults have ended. The run ends when they do. 0 means that they are not
   * compared. Default: 180,000.
   */
  readonly settleMs?: number;
  /** How long the agreement must last. Default: 5,000. */
  readonly holdMs?: number;
}

/** A fault. It ends after `forMs`, or with the period of faults. */
export type Step = { readonly atMs: number } & Fault;

export type Fault = Tagged<
  {
    /** Starts a node that is not running. It keeps its address unless `address` is `new`. */
    start: { node: string; address?: 'same' | 'new'; tags?: Tags };
    /**
     * Ends the process at once. `silent`: the whole machine is down, so connections time out instead of being refused.
     */
    crash: { node: string; silent?: boolean };
    /** Ends the process and starts a new one. */
    restart: { node: string; address?: 'same' | 'new' };
    /** Leaves gracefully. The process ends afterwards. */
    leave: { node: string };
    forceLeave: { node: string; target: string; prune?: boolean };
    setTags: { node: string; tags: Tags };
    /**
     * Sends a user event. Events with the same name, payload and Lamport time are the same event, so each needs its own
     * name.
     */
    event: { node: string; name: string };
    /** Sends a query. Every node responds at once with its name. */
    query: { node: string; name: string } & Partial<
      Pick<QueryRequest, 'timeoutMs' | 'relayFactor' | 'filterNodes' | 'filterTags' | 'endEarly'>
    >;
    /** Changes the keys of all nodes. Keys have numbers. */
    keys: { node: string; operation: KeyOperation; key?: number };
    /**
     * Pauses the process, as SIGSTOP or a blocked event loop does. Packets wait in the socket buffer, the kernel accepts
     * connections, and timers become due. `first` says what runs first afterwards; the shell handles packets first.
     */
    pause: { node: string; forMs?: number; first?: 'packets' | 'timers' };
    /** Pauses the process for `stallMs` and resumes it for `runMs`, again and again. */
    stutter: { node: string; stallMs: number; runMs: number; forMs?: number };
    /** Delays packets to the process, but not its timers. */
    latePackets: { node: string; byMs: number; forMs?: number };
    /** Stops packets in one direction. */
    cut: { from: Nodes; to: Nodes; forMs?: number; sendErrors?: boolean };
    /** Stops packets between different groups. Nodes in no group form a group of their own. */
    partition: { groups: readonly (readonly string[])[]; forMs?: number };
    /** Changes the quality of the network for a while. */
    network: { network: Partial<NetworkModel>; forMs?: number };
  },
  'do'
>;

/** The key with a number. */
export function keyOf(number: number): Uint8Array {
  return new Uint8Array(32).fill(number);
}

/** The names of the first `count` nodes. */
export function nodeNames(count: number): string[] {
  return Array.from({ length: count }, (_, index) => `n${index + 1}`);
}
