import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Asker } from '@tserf/client';
import type { ClusterEvent, Coordinate, Query, QueryOptions, SerfMember } from '@tserf/core';
import type { Action } from '../auth/permissions.js';
import type { ClusterStatus } from '../status/protocol.js';
import type { Log } from '../system/log/log-record.js';
import type { Supervise } from '../system/supervisor.js';
import type { Recorder } from '../timeline/recorder.js';

/**
 * Creates an agent's HTTP app. The agent calls it once, after opening its HTTP listener and before
 * joining a cluster. It is never called without `http_addr`. If it rejects, the agent fails to
 * start.
 */
export type StartHttpApp = (host: HttpHost) => HttpApp | Promise<HttpApp>;

/**
 * Serves the HTTP paths other than `/metrics`, `/healthz` and `/readyz`.
 *
 * The agent sets the security headers, limits connections, rejects requests from other websites,
 * authenticates the client and enforces its rate limit. The app checks permissions. If one of its
 * functions throws an `HttpStatusError`, the client gets that status; any other error becomes
 * status 503.
 */
export interface HttpApp {
  /**
   * Called for each `GET` or `HEAD` before authentication, so it must serve nothing but static
   * files. Resolves to false if the path is not public.
   */
  servePublic?(exchange: HttpExchange): Promise<boolean>;
  /** Serves a request from an authenticated client. Resolves when the response is complete. */
  serve(exchange: HttpExchange, client: HttpClient): Promise<void>;
  /** Called when the agent shuts down, after all connections have been closed. */
  stop?(): Promise<void>;
}

export interface HttpExchange {
  /** The URL without its query string, not decoded. */
  readonly path: string;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
}

/**
 * The sender of a request. Its permissions are live: they shrink when its token expires or the
 * configuration is reloaded.
 */
export interface HttpClient {
  /** Identifies the client in messages, such as `token 'ci'`. */
  readonly name: string;
  hasPermission(permission: Action): boolean;
  /** Whether the client has a permission such as `event` for at least one name. */
  hasPermissionForAnyName(permission: Action): boolean;
  /** Returns the error message for a client that lacks the permission. */
  denial(permission: Action): string;
  /** @throws {HttpStatusError} With status 403 if the client lacks the permission. */
  requirePermission(permission: Action): void;
  /**
   * @throws {HttpStatusError} With status 403 if an RPC client with the same token could not send
   *   this query.
   */
  requireQueryPermission(name: string, options: Pick<QueryOptions, 'filterTags'>): void;
  /**
   * Runs CPU-heavy work within the token's share of the main thread. Rejects if the client
   * disconnects while it waits.
   */
  withinBudget<Result>(work: () => Promise<Result>): Promise<Result>;
}

/** The parts of the agent that an app can use. None of these functions checks permissions. */
export interface HttpHost {
  /** This node's directory under `data_dir`. It may not exist yet. */
  readonly dataDir: string;
  /** This node, as the other members see it now. */
  readonly local: SerfMember;
  /** Aborted when this node starts to leave the cluster or shuts down. */
  readonly leaving: AbortSignal;
  /** Writes to the agent's log. */
  readonly log: Log;
  /** Runs a background loop. While it fails, this node has a warning. */
  readonly supervise: Supervise;
  /** Logs that a file is unreadable, and shows it in `tserf status` until `message` is undefined. */
  warnUnreadable(path: string, message: string | undefined): void;
  /** The agent's timeline. It has events and queries only if the app passes them to `record`. */
  readonly recorder: Recorder;
  /** The last 100 lines of the agent's log at level INFO and above, oldest first. */
  recentLog(): string[];
  /** All members of any status, this node included. */
  members(): readonly SerfMember[];
  /**
   * Returns the state of all services and nodes, as shown by `tserf status`, without any network
   * traffic. Poll it, because no event fires when a grace period expires.
   */
  status(): Promise<ClusterStatus>;
  /** A member's network coordinate, if it is known. Rejects if coordinates are disabled. */
  coordinate(node: string): Promise<Coordinate | undefined>;
  /** Calls `listener` for every event, until the returned function is called. */
  subscribe(listener: (event: ClusterEvent) => void): () => void;
  /** Sends a query as `tserf query` does. */
  query(name: string, payload: Uint8Array | undefined, options: QueryOptions): Promise<Query>;
  /**
   * Sends a declared query to the plugins of members, or to their agents: see `nodeReportQuery`,
   * `servicesQuery` and `timelineQuery` of `@tserf/agent/plugin`.
   */
  readonly ask: Asker['ask'];
}
