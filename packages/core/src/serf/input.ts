import type { SwimInput } from '../swim/input.js';
import type { MemberList } from '../swim/member-list.js';
import type { Tagged } from '../swim/tagged.js';
import type { Endpoint } from '../wire/endpoint.js';
import type { GossipMessage } from '../wire/messages.js';
import type { TagChanges } from '../wire/tags.js';
import type { QueryHandle } from './event.js';
import type { JoinOutcome } from './join-state.js';
import type { Tags } from './member.js';
import type { MemberRecords } from './member-record.js';
import type { SerfTimer } from './timer.js';

/** Identifies a request from the application. It is echoed in `done`. */
export type RequestId = number;

/**
 * Inputs that the shell feeds in from the network. The membership layer's other inputs, such as
 * `leave`, have Serf-level equivalents.
 */
export type TransportInput =
  | Extract<
      SwimInput,
      {
        type:
          | 'start'
          | 'sendFailed'
          | 'streamProbeResult'
          | 'pushPullReady'
          | 'pushPullAnswer'
          | 'pushPullRequest'
          | 'packetOverhead';
      }
    >
  | Tagged<{
      /** A message from a packet or a stream, and its sender. */
      message: { message: GossipMessage; from: Endpoint; via: 'packet' | 'stream' };
      /** The member has accepted the stream of a `watch`. */
      watchOpened: { watch: WatchId };
      /** The stream of a `watch` has ended, or could not be opened. */
      watchEnded: { watch: WatchId; end: WatchEnd };
      /** The result of `checkPort`. */
      portChecked: { watch: WatchId; port: PortState };
    }>;

/** Identifies a watch stream, and the check that follows its end; never reused. */
export type WatchId = number;

export type WatchEnd =
  /** The other side closed the stream in an orderly way, but without a goodbye. */
  | 'closed'
  /** The other side, or something on the way, reset the stream without a goodbye. */
  | 'reset'
  /** The member said goodbye. */
  | 'goodbye'
  /** Anything else, such as a timeout or a frame that can't be read. */
  | 'failed';

export type PortState =
  /** A connection was accepted. */
  | 'open'
  /** A connection was refused. */
  | 'refused'
  /** There was no answer in time, or the host is unreachable. */
  | 'silent'
  /** This node couldn't try, for example because it has no file descriptor left. */
  | 'unknown';

/** What the shell has observed of the application's thread. */
export type ThreadState = 'running' | 'blocked' | 'hung';

/** An operation on the members' encryption keys. */
export type KeyOperation = 'install' | 'use' | 'remove' | 'list';

/**
 * Everything that can happen to a node. Feed each input with the monotonic time at which it
 * happened.
 */
export type SerfInput =
  | TransportInput
  | Tagged<{
      timer: { timer: SerfTimer };
      /**
       * Reports how many addresses a join requested by the application has reached. The node then
       * announces itself.
       */
      joinCompleted: { contacted: number };
      /** The addresses of a seed, in response to `lookUp`, or `undefined` if the lookup failed. */
      seedFound: { address: string; endpoints: readonly Endpoint[] | undefined };
      /**
       * The application's own attempt to join has ended, so this node goes on looking for its seeds.
       * With `discovers`, the application has further seeds, which it keeps trying itself.
       */
      seekSeeds: { hasTriedSeeds: boolean; discovers: boolean; isRejoining: boolean };
      /** The attempt to rejoin the members in the snapshot has ended. */
      rejoinEnded: object;
      /** An attempt to join an address has ended, whoever asked for it. */
      joinAnswered: { from: Endpoint; outcome: JoinOutcome };
      /** A `contact` succeeded. */
      seedReached: object;
      /** This node has another address, with the same port. */
      move: { address: Uint8Array };
      leave: { request: RequestId };
      forceLeave: { request: RequestId; node: string; prune: boolean };
      updateTags: { request: RequestId; changes: TagChanges };
      threadChanged: { state: ThreadState };
      /** The process has run out of file descriptors, or has some again. */
      descriptorsChanged: { areExhausted: boolean };
      userEvent: {
        request: RequestId;
        name: string;
        payload: Uint8Array | undefined;
        coalesce: boolean;
      };
      query: { request: RequestId; query: QueryRequest };
      /** Finishes the query that was started by the request with the ID `query`. */
      endQuery: { request: RequestId; query: RequestId };
      /** The application's response to a received query. */
      respond: { request: RequestId; query: QueryHandle; payload: Uint8Array | undefined };
      /** Changes or lists the cluster's keys. `key` is required except for `list`. */
      keys: {
        request: RequestId;
        operation: KeyOperation;
        key: Uint8Array | undefined;
        relayFactor: number;
      };
      /** The result of writing the keyring file. `error` is set if the write failed. */
      keyringSaved: { change: KeyringChangeId; error: string | undefined };
      /**
       * Adopts another node's member list without any events or gossip, as if both had long been in
       * the same cluster. The nodes share the list's memory, so that one process can simulate
       * thousands of them.
       */
      adoptMembers: { from: MemberLists };
    }>;

/** The member lists of a node's two layers. */
export interface MemberLists {
  readonly serf: MemberRecords;
  readonly swim: MemberList;
}

/** Identifies a change of this node's keys; never reused. */
export type KeyringChangeId = number;

/** A query to the cluster (protocol/serf §14.1). */
export interface QueryRequest {
  readonly name: string;
  readonly payload: Uint8Array | undefined;
  /** Names of the members to query. Empty means all. */
  readonly filterNodes: readonly string[];
  /** A pattern in Go's syntax for each tag. */
  readonly filterTags: Tags;
  readonly requestAck: boolean;
  /** How many other members relay each response, 0 to 255. */
  readonly relayFactor: number;
  /**
   * 0 selects Serf's default for the cluster size. A negative timeout finishes the query
   * immediately.
   */
  readonly timeoutMs: number;
  /** Sends the query to each of `filterNodes` over TCP instead of gossiping it. */
  readonly isDirect: boolean;
  /**
   * Whether the query finishes as soon as all live recipients have responded (and acked, with
   * `requestAck`).
   */
  readonly endEarly: boolean;
  readonly forAgents?: ForAgents | undefined;
}

/** Marks a query that only agents answer. It doesn't wait for members that have none. */
export interface ForAgents {
  /** Taken as the response of each such member that the query selects. */
  readonly otherwise?: Uint8Array;
}
