import type { SwimInput } from '../swim/input.js';
import type { MemberList } from '../swim/member-list.js';
import type { Tagged } from '../swim/tagged.js';
import type { Endpoint } from '../wire/endpoint.js';
import type { GossipMessage } from '../wire/messages.js';
import type { TagChanges } from '../wire/tags.js';
import type { QueryHandle } from './event.js';
import type { Tags } from './member.js';
import type { MemberRecords } from './member-record.js';
import type { SerfTimer } from './timer.js';

/** Identifies a request of the application; returned in `done`. */
export type RequestId = number;

/**
 * Inputs that the shell feeds from the network. The other inputs of the membership layer, such as `leave`, have their
 * own form here.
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
    }>;

/** What members can be asked to do with their encryption keys. */
export type KeyOperation = 'install' | 'use' | 'remove' | 'list';

/** Everything that can happen to a node. Feed each input with the monotonic time at which it happened. */
export type SerfInput =
  | TransportInput
  | Tagged<{
      timer: { timer: SerfTimer };
      /** An application's join contacted this many addresses. The node then announces itself. */
      joinCompleted: { contacted: number };
      /** The addresses of a seed, in response to `lookUp`; `undefined` if the look-up failed. */
      seedFound: { address: string; endpoints: readonly Endpoint[] | undefined };
      /** A node answered a `contact`. */
      seedReached: object;
      leave: { request: RequestId };
      forceLeave: { request: RequestId; node: string; prune: boolean };
      updateTags: { request: RequestId; changes: TagChanges };
      userEvent: {
        request: RequestId;
        name: string;
        payload: Uint8Array | undefined;
        coalesce: boolean;
      };
      query: { request: RequestId; query: QueryRequest };
      /** Ends the query that was sent with the request `query`. */
      endQuery: { request: RequestId; query: RequestId };
      /** The application's response to a received query. */
      respond: { request: RequestId; query: QueryHandle; payload: Uint8Array | undefined };
      /** Changes or lists the keys of the cluster. `key` is absent for `list` only. */
      keys: {
        request: RequestId;
        operation: KeyOperation;
        key: Uint8Array | undefined;
        relayFactor: number;
      };
      /** The changed keys were written to the keyring file; `error` says why they could not be written. */
      keyringKept: { change: KeyringChangeId; error: string | undefined };
      /**
       * Takes over the member list of another node, as if both had been in one cluster for long: without events or gossip. The
       * nodes share the memory of the list, so that one process can simulate thousands of them.
       */
      adoptMembers: { from: MemberLists };
    }>;

/** The member list of both layers of a node. */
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
  /** Names of the members that the query is for; empty means all. */
  readonly filterNodes: readonly string[];
  /** A pattern in Go's syntax for each tag. */
  readonly filterTags: Tags;
  readonly requestAck: boolean;
  /** How many other members relay each response, 0 to 255. */
  readonly relayFactor: number;
  /** 0 means Serf's default for the size of the cluster. A negative timeout ends the query at once. */
  readonly timeoutMs: number;
  /** Sends the query by stream to each of `filterNodes`, not by gossip. */
  readonly isDirect: boolean;
  /** Whether the query ends as soon as all its live receivers have responded, and acked if acks are wanted. */
  readonly endEarly: boolean;
}
