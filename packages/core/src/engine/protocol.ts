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
 * The messages between application and engine: commands in, notices out, in batches. All of it is plain data that can be
 * cloned.
 */

/** The options of an engine, checked and with all defaults. */
export interface EngineOptions {
  readonly node: string;
  /** `host` is an IP address, or empty for every address. With port 0 the system chooses a port. */
  readonly bind: { readonly host: string; readonly port: number };
  readonly advertise: { readonly host: string; readonly port: number } | undefined;
  readonly tags: Tags;
  readonly protocol: number;
  readonly profile: ProfileName;
  /** Values that replace those of the profile. */
  readonly swim: Partial<SwimProfile>;
  readonly serf: Partial<Omit<SerfOptions, 'swim' | 'tags' | 'protocol' | 'seeds'>>;
  /** Raw keys, primary first; empty means no encryption. */
  readonly keys: readonly Uint8Array[];
  readonly keyringFile: string | undefined;
  readonly compression: boolean;
  /** Messages with another label are refused; empty as in Serf. */
  readonly label: string;
  readonly allowedNetworks: readonly string[];
  /** Addresses to contact again whenever no member is there (`SerfOptions.seeds`). */
  readonly seeds: readonly string[];
  readonly snapshotFile: string | undefined;
  readonly rejoinAfterLeave: boolean;
  /** Whether the node talks to no other until the command `goOnline`. */
  readonly startOffline: boolean;
}

export type LogLevel = 'TRACE' | 'DEBUG' | 'INFO' | 'WARN' | 'ERR';

export type EngineCommand =
  /** Commands that are inputs of the core. */
  | Extract<
      SerfInput,
      { type: 'updateTags' | 'userEvent' | 'query' | 'endQuery' | 'respond' | 'keys' }
    >
  | Tagged<{
      start: { options: EngineOptions };
      join: { request: number; addresses: readonly string[]; replay: boolean };
      goOnline: { request: number };
      leave: { request: number };
      forceLeave: { request: number; node: string; prune: boolean };
      stats: { request: number };
      metrics: { request: number };
      /** The network coordinate of a node. */
      coordinate: { request: number; node: string };
      shutdown: { request: number };
      /** The application has handled so many batches of notices. */
      received: { batches: number };
    }>;

/** The request number that every shutdown carries; requests of other commands count from 1. */
export const shutdownRequest = 0;

/** The result of a command. A join has the errors of all addresses. */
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
  | Extract<SerfNotice, { type: 'queryAck' | 'queryResponse' | 'queryDone' }>
  | Tagged<{
      /** The node has started. */
      started: { local: SerfMember; bind: Endpoint };
      startFailed: { code: string; message: string; remedy?: string | undefined };
      /** The engine ended because of a bug. This is the last notice. */
      died: { message: string; stack: string | undefined };
      event: { event: MemberEvent | IncomingEvent | QueryNotice };
      /** A query of this node was sent; `deadline` is in milliseconds since the epoch. */
      queryStarted: { request: number; deadline: number };
      /** A direct query could not be sent to one of its targets. */
      queryUndelivered: { request: number; node: string; reason: string };
      /** This node lost its name to another member and must end. */
      conflictLost: object;
      memberChanged: { member: SerfMember };
      memberForgotten: { name: string };
      /** A log line, without time and level. */
      log: { level: LogLevel; text: string };
      done: { request: number; result: EngineResult };
    }>;
