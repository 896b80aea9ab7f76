import type { Coordinate } from '../coordinates/coordinate.js';
import type { IncomingEvent, IncomingQuery } from '../serf/event.js';
import type { SerfInput } from '../serf/input.js';
import type { MemberEvent, SerfMember, Tags } from '../serf/member.js';
import type { SerfOptions } from '../serf/options.js';
import type { KeyReport, SerfNotice } from '../serf/output.js';
import type { Metric } from '../swim/metrics.js';
import type { ProfileName, SwimProfile } from '../swim/options.js';
import type { Tagged } from '../swim/tagged.js';
import type { Endpoint } from '../wire/endpoint.js';

/**
 * The messages between the application and the engine. Commands go in and notices come out, both in
 * batches. All of them are plain data that survives structured cloning.
 */

/** Engine options, validated and with defaults applied. */
export interface EngineOptions {
  readonly node: string;
  /** `host` is an IP address, or empty for all interfaces. Port 0 picks a free port. */
  readonly bind: { readonly host: string; readonly port: number };
  readonly advertise: { readonly host: string; readonly port: number } | undefined;
  /** Whether a node that has chosen its own address moves to another one when that is gone. */
  readonly followsAddress: boolean;
  readonly tags: Tags;
  readonly protocol: number;
  readonly crashWatch: boolean;
  readonly profile: ProfileName;
  /** Overrides for the profile. */
  readonly swim: Partial<SwimProfile>;
  readonly serf: Partial<Omit<SerfOptions, 'swim' | 'tags' | 'protocol' | 'crashWatch' | 'seeds'>>;
  /** Raw keys, primary first; empty means no encryption. */
  readonly keys: readonly Uint8Array[];
  readonly keyringFile: string | undefined;
  readonly compression: boolean;
  /** Messages with a different label are rejected. Serf uses an empty label. */
  readonly label: string;
  readonly allowedNetworks: readonly string[];
  /** See `SerfOptions.seeds`. */
  readonly seeds: readonly string[];
  readonly snapshotFile: string | undefined;
  readonly rejoinAfterLeave: boolean;
  /** Whether the node stays isolated until the `goOnline` command. */
  readonly startOffline: boolean;
  /** See `ClusterOptions.maxBlockedMs`. It is 0 if the engine has no thread of its own. */
  readonly maxBlockedMs: number;
}

/** Serf's log levels, from most to least verbose. */
export type LogLevel = 'TRACE' | 'DEBUG' | 'INFO' | 'WARN' | 'ERR';

/**
 * Each lane has its own pipeline to a member, so that its messages wait for no others. A caller
 * uses `calls`, and a responder the rest.
 */
export type CallLane = 'calls' | 'replies' | 'medium' | 'large' | 'streams';

/**
 * Encoded messages of calls, for one member. A `batchSettled` notice follows. Times are in
 * milliseconds since the epoch.
 */
export interface CallCommand {
  readonly type: 'batch';
  readonly batch: number;
  readonly node: string;
  /** Where `node` has said that it is, in case it is not in the member list. */
  readonly replyTo: Endpoint | undefined;
  readonly lane: CallLane;
  readonly content: Uint8Array;
  /** The number of messages. */
  readonly count: number;
  /** The timeouts of the calls count from here. */
  readonly made: number;
  /** All messages are useless after this time. */
  readonly deadline: number;
}

export interface BatchFailure {
  readonly reason: string;
  readonly mayHaveArrived: boolean;
}

export type CallNotice = Tagged<{
  batch: {
    from: string;
    /** Set if the sender is not in the member list. */
    replyTo: Endpoint | undefined;
    content: Uint8Array;
    /** In milliseconds since the epoch. */
    arrived: number;
    /** How long it may have been waiting to be read, because the engine wasn't running. */
    stalledMs: number;
  };
  batchSettled: { batch: number; failure: BatchFailure | undefined };
  /** The pipeline for this node's calls to a member has failed. */
  callsBroken: { node: string };
}>;

export type EngineCommand =
  | CallCommand
  /** Commands that are passed straight to the core. */
  | Extract<
      SerfInput,
      { type: 'updateTags' | 'userEvent' | 'query' | 'endQuery' | 'respond' | 'keys' }
    >
  | Tagged<{
      start: { options: EngineOptions };
      join: { request: number; addresses: readonly string[]; replay: boolean };
      goOnline: { request: number };
      /** See the core's input of this name. */
      seekSeeds: { request: number; hasTriedSeeds: boolean; discovers: boolean };
      leave: { request: number };
      forceLeave: { request: number; node: string; prune: boolean };
      stats: { request: number };
      metrics: { request: number };
      /** The network coordinate of a node. */
      coordinate: { request: number; node: string };
      shutdown: { request: number };
      /** Acknowledges that the application has processed this many batches of notices. */
      received: { batches: number };
      pong: object;
    }>;

/** The request ID reserved for shutdown. Other requests are numbered from 1. */
export const shutdownRequest = 0;

/** The result of a command. A join result includes the error for each failed address. */
export type EngineResult = Tagged<{
  ok: object;
  joined: { contacted: number; errors: readonly string[]; remedy?: string | undefined };
  stats: { stats: Readonly<Record<string, string>> };
  metrics: { metrics: readonly Metric[] };
  coordinate: { coordinate: Coordinate | undefined };
  keys: { report: KeyReport };
  error: { message: string };
}>;

/** A received query, with its deadline in milliseconds since the epoch. */
export type QueryNotice = Omit<IncomingQuery, 'deadlineMs'> & { readonly deadline: number };

export type EngineNotice =
  | CallNotice
  | Extract<SerfNotice, { type: 'queryAck' | 'queryResponse' | 'queryDone' | 'joinState' }>
  | Tagged<{
      /** The node has started. */
      started: { local: SerfMember; bind: Endpoint };
      startFailed: { code: string; message: string; remedy?: string | undefined };
      /** The engine crashed because of a bug. This is always the last notice. */
      died: { message: string; stack: string | undefined };
      event: { event: MemberEvent | IncomingEvent | QueryNotice };
      /** An outgoing query was sent. `deadline` is in milliseconds since the epoch. */
      queryStarted: { request: number; deadline: number };
      /** Another node has this node's name, which keeps this one out. Sent only the first time. */
      nameClaimed: { rival: string };
      /** This node lost a name conflict and must shut down. */
      conflictLost: object;
      /** The advertised address is gone from the machine, or this node has an address again. */
      ownAddress: { host: string; isGone: boolean; canMove: boolean };
      /** Events have piled up for the application and were dropped, or have arrived too late. */
      eventsLost: { cause: 'backlog' | 'late'; count: number };
      /** Asks whether the application's thread is running. It answers with `pong`. */
      ping: object;
      memberChanged: { member: SerfMember };
      memberForgotten: { name: string };
      /** A log line. The text doesn't include a timestamp or the level. */
      log: { level: LogLevel; text: string };
      done: { request: number; result: EngineResult };
    }>;
