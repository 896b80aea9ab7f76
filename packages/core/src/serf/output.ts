import type { Report, SwimEffect, SwimReport } from '../swim/output.js';
import type { Tagged } from '../swim/tagged.js';
import type { Endpoint } from '../wire/endpoint.js';
import type { SerfEvent } from './event.js';
import type { KeyringChangeId, RequestId, WatchId } from './input.js';
import type { JoinState } from './join-state.js';
import type { MemberEvent, SerfMember } from './member.js';
import type { SerfTimer } from './timer.js';

/** Side effects that the shell must perform for a node. */
export type SerfEffect =
  | Exclude<SwimEffect, { type: 'schedule' }>
  | Tagged<{
      schedule: { timer: SerfTimer; atMs: number };
      /** Resolve a seed's `address` as for a join, then feed `seedFound`. */
      lookUp: { address: string };
      /**
       * Perform a join push/pull with a seed, and feed `seedReached` if it responds. With `replay`,
       * past user events are delivered as well.
       */
      contact: { to: Endpoint; replay: boolean };
      /**
       * Send a Serf message over a stream (protocol/serf §14.5). It can be dropped after its
       * deadline.
       */
      streamUser: { to: Endpoint; node: string; message: Uint8Array; deadlineMs: number };
      /**
       * Hold a watch stream to a member. Feed `watchOpened` when the member has accepted it, and
       * `watchEnded` when it ends.
       */
      watch: { watch: WatchId; node: string; to: Endpoint };
      /** Close a watch stream. */
      unwatch: { watch: WatchId };
      /** Try to connect to `to`, and feed `portChecked`. */
      checkPort: { watch: WatchId; to: Endpoint; timeoutMs: number };
      /**
       * Use these encryption keys from now on, primary first. A shell that writes them to a keyring
       * file then feeds `keyringSaved` with this `change`.
       */
      keyringChanged: { keys: readonly Uint8Array[]; change: KeyringChangeId };
    }>;

/** The aggregated responses to a key operation (protocol/serf §15.3). Keys are base64-encoded. */
export interface KeyReport {
  /** Number of live members when the query was sent. */
  readonly numNodes: number;
  readonly numResponses: number;
  readonly numErrors: number;
  /** Error and status messages, by member name. */
  readonly messages: ReadonlyMap<string, string>;
  /** How many members have each key installed. Only filled in when listing keys. */
  readonly keys: ReadonlyMap<string, number>;
  /** How many members encrypt with each key. */
  readonly primaryKeys: ReadonlyMap<string, number>;
}

/** Notifications for the application. */
export type SerfNotice = Tagged<{
  event: { event: SerfEvent };
  /** A query was sent. Responses are accepted until the deadline. */
  queryStarted: { request: RequestId; deadlineMs: number };
  queryAck: { request: RequestId; from: string };
  queryResponse: { request: RequestId; from: string; payload: Uint8Array | undefined };
  /** A query has finished, either at its deadline or `early`. */
  queryDone: { request: RequestId; acks: number; responses: number; early: boolean };
  keysDone: { request: RequestId; report: KeyReport };
  /** The state has changed. It starts as `joining`. */
  joinState: { state: JoinState };
  /** This node lost the vote on its name and must shut down (protocol/serf §15.4). */
  conflictLost: object;
  /** Another node has this node's name, which keeps this one out. Emitted only the first time. */
  nameClaimed: { rival: string };
  /** A member is new, or one of its visible fields has changed, with or without an event. */
  memberChanged: { member: SerfMember };
  /**
   * A lost peer that is not in the member list has left, so this node no longer tries to reach it.
   */
  peerForgotten: { name: string };
  /** A member was removed from the list. */
  memberForgotten: { name: string };
  /** A request has completed. `error` uses Serf's wording. */
  done: { request: RequestId; error: string | undefined };
}>;

export type SerfReport =
  | SwimReport
  | Report<{
      memberEvent: { event: MemberEvent['type']; node: string; host: string };
      messageReceived: {
        kind: 'join' | 'leave' | 'userEvent' | 'query' | 'queryResponse';
        /**
         * The member that an intent is about, the name of an event or query, or the sender of a
         * response.
         */
        name: string;
      };
      /** An event or query was dropped because it is too old to deduplicate. */
      tooOld: {
        kind: 'userEvent' | 'query';
        name: string;
        ltime: number;
        /** The current time of the corresponding clock. */
        clockTime: number;
      };
      refutingLeave: object;
      /** A received query has an invalid expression for a tag. */
      badExpression: { expression: string; detail: string };
      /**
       * A member requested a change to this node's keys. `error` is set if the keyring rejected it.
       */
      keyChange: {
        operation: 'install' | 'use' | 'remove';
        from: string;
        error: string | undefined;
      };
      /** The keyring has grown so large that listings are truncated and crash Serf 0.9.4 agents. */
      manyKeys: { count: number };
      keyListTruncated: { shown: number; total: number };
      /** The result of the vote on this node's name. */
      conflictVote: { won: boolean; matching: number; responses: number; rival: string };
      /** This node lost the vote but keeps its name, because the rival did not respond. */
      rivalSilent: { rival: string };
      /** A response was sent, but was too large to relay. */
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
      /** `confirmedBy` is the second watcher, unless there is no other tserf member. */
      crashDetected: { node: string; confirmedBy: string | undefined };
      /** A member that is listed as failed has sent a ping. */
      failedMemberHeard: { node: string; address: string };
      /** This node has become unfit, or fit again. Its tags may have no room to say so. */
      fitness: { cause: 'blocked' | 'starved' | 'flapping' | undefined; isAnnounced: boolean };
      reconnecting: { node: string; address: string };
      queueDepth: { queue: 'Intent' | 'Event' | 'Query'; depth: number; dropped: number };
      /**
       * An outgoing message doesn't fit in a gossip packet. An event still spreads through later
       * push/pulls, but a query doesn't spread at all.
       */
      tooLongToSpread: { kind: 'userEvent' | 'query'; name: string; bytes: number };
      leaveIncomplete: { step: 'intent' | 'membership' };
    }>;

export type SerfOutput = SerfEffect | SerfNotice | SerfReport;
