import type { Report, SwimEffect, SwimReport } from '../swim/output.js';
import type { Tagged } from '../swim/tagged.js';
import type { Endpoint } from '../wire/endpoint.js';
import type { SerfEvent } from './event.js';
import type { KeyringChangeId, RequestId } from './input.js';
import type { MemberEvent, SerfMember } from './member.js';
import type { SerfTimer } from './timer.js';

/** What the shell must do for a node. */
export type SerfEffect =
  | Exclude<SwimEffect, { type: 'schedule' }>
  | Tagged<{
      schedule: { timer: SerfTimer; atMs: number };
      /** Look up the `address` of a seed as for a join, then feed `seedFound`. */
      lookUp: { address: string };
      /**
       * Exchange states with the node at a seed's address as for a join, and feed `seedReached` if it answers. `replay`:
       * older user events are wanted.
       */
      contact: { to: Endpoint; replay: boolean };
      /**
       * Send a message of the Serf layer by stream (protocol/serf §14.5). It is useless after its deadline. `request` is that of
       * the application's direct query, if the message is one.
       */
      streamUser: {
        to: Endpoint;
        node: string;
        message: Uint8Array;
        deadlineMs: number;
        request?: RequestId | undefined;
      };
      /**
       * Use these encryption keys from now on, the primary first. A shell that writes them to a keyring file feeds
       * `keyringKept` with this `change`.
       */
      keyringChanged: { keys: readonly Uint8Array[]; change: KeyringChangeId };
    }>;

/** The responses of the members to a change or a list of keys (protocol/serf §15.3). Keys are in base64. */
export interface KeyReport {
  /** Live members when the query was sent. */
  readonly numNodes: number;
  readonly numResponses: number;
  readonly numErrors: number;
  /** The messages of members, by name. */
  readonly messages: ReadonlyMap<string, string>;
  /** How many members have each key; only for a list. */
  readonly keys: ReadonlyMap<string, number>;
  /** How many members encrypt with each key. */
  readonly primaryKeys: ReadonlyMap<string, number>;
}

/** What the application is notified of. */
export type SerfNotice = Tagged<{
  event: { event: SerfEvent };
  /** A query was sent; responses count until the deadline. */
  queryStarted: { request: RequestId; deadlineMs: number };
  queryAck: { request: RequestId; from: string };
  queryResponse: { request: RequestId; from: string; payload: Uint8Array | undefined };
  /** A query has ended: at its deadline, or `early`. */
  queryDone: { request: RequestId; acks: number; responses: number; early: boolean };
  keysDone: { request: RequestId; report: KeyReport };
  /** This node lost the vote on its name and must shut down (protocol/serf §15.4). */
  conflictLost: object;
  /** A member is new, or one of its visible fields has changed, with or without an event. */
  memberChanged: { member: SerfMember };
  /** A lost peer that is not in the member list has left. This node no longer looks for it. */
  peerForgotten: { name: string };
  /** A member was erased from the list. */
  memberForgotten: { name: string };
  /** A request has ended; `error` is in Serf's words. */
  done: { request: RequestId; error: string | undefined };
}>;

export type SerfReport =
  | SwimReport
  | Report<{
      memberEvent: { event: MemberEvent['type']; node: string; host: string };
      messageReceived: {
        kind: 'join' | 'leave' | 'userEvent' | 'query' | 'queryResponse';
        /** The member that an intent is about, the name of an event or query, or the sender of a response. */
        name: string;
      };
      /** An event or query was dropped because it is too old to tell whether it is new. */
      tooOld: {
        kind: 'userEvent' | 'query';
        name: string;
        ltime: number;
        /** The time of the clock that the message is behind. */
        clockTime: number;
      };
      refutingLeave: object;
      /** A received query has an invalid expression for a tag. */
      badExpression: { expression: string; detail: string };
      /** A query asked for a change of this node's keys; `error` says why the keyring refused it. */
      keyChange: {
        operation: 'install' | 'use' | 'remove';
        from: string;
        error: string | undefined;
      };
      /** A list of this many keys is truncated, and crashes agents of Serf 0.9.4. */
      manyKeys: { count: number };
      keyListTruncated: { shown: number; total: number };
      /** The result of the vote on this node's name. */
      conflictVote: { won: boolean; matching: number; responses: number };
      /** This node lost the vote but keeps its name, because the rival does not answer. */
      rivalSilent: { rival: string };
      /** A response was sent, but the copies for relays were too large. */
      relayTooLarge: { limit: number };
      nameConflict: {
        node: string;
        own: boolean;
        /** Whether a conflict about this node's own name is resolved by a vote. */
        resolved: boolean;
        existing: string;
        other: string;
      };
      badMessage: { detail: string };
      coordinateRejected: { node: string; reason: string };
      contactingSeed: { seed: string; address: string };
      peerFound: { node: string; address: string };
      reconnecting: { node: string; address: string };
      queueDepth: { queue: 'Intent' | 'Event' | 'Query'; depth: number; dropped: number };
      /**
       * This node's message does not fit into a packet of gossip. Other members receive an event with the next push/pulls,
       * and a query not at all.
       */
      tooLongToSpread: { kind: 'userEvent' | 'query'; name: string; bytes: number };
      leaveIncomplete: { step: 'intent' | 'membership' };
    }>;

export type SerfOutput = SerfEffect | SerfNotice | SerfReport;
