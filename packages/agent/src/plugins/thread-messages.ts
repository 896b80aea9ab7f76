/** Messages between the agent and the threads of a plugin with `thread: true`. */

import type {
  ClusterError,
  EventOptions,
  Payload,
  QueryOptions,
  QueryResponse,
  QueryUpdate,
  RequestError,
  RequestOptions,
  RequestTarget,
  SerfMember,
} from '@tserf/core';
import type { Failure } from '@tserf/core/internal';
import type { CheckResult } from '../health/check.js';
import type { PoolReading, ReadOccasion } from '../health/pools/pool.js';
import type { Routing } from '../health/pools/routing.js';
import type { ServiceStatus } from '../health/protocol.js';
import type { ServiceDeclaration } from '../health/service-report.js';
import type { WatchOptions } from '../health/services.js';
import type { HandlerEvent } from '../node/events/event-pattern.js';
import type { Authorization, IncomingCall } from './calls.js';
import type { HandlerContext } from './handler-context.js';
import type { PluginConfig, PluginError } from './load-plugin.js';
import type { RequestData } from './plugin-responders.js';
import type { PluginShape } from './plugin-shape.js';

/** The data that a thread receives at startup. */
export interface ThreadData {
  readonly dir: string;
  readonly threads: number;
  readonly memoryLimitMb: number;
}

/** State that a thread can read without calling the agent. */
export interface Snapshot {
  /** Orders snapshots, which travel on two channels and can therefore arrive out of order. */
  readonly version: number;
  readonly self: SerfMember;
  readonly clusterName: string | undefined;
  readonly all: readonly SerfMember[];
  /** Whether this node may own keys. */
  readonly isCandidate: boolean;
  readonly services: readonly ServiceStatus[];
}

export interface Start {
  readonly config: PluginConfig;
  readonly members: Snapshot;
}

export type Work =
  | { readonly type: 'event'; readonly event: HandlerEvent; readonly eventId: string }
  | { readonly type: 'call'; readonly call: IncomingCall }
  | { readonly type: 'request'; readonly request: RequestData };

/**
 * A response or an item for a thread that has sent a request. It is plain data because cloning a
 * RequestError would lose its code.
 */
export type RequestResult =
  | ({ readonly status: 'ok' } & Pick<QueryResponse, 'from' | 'payload'>)
  | { readonly status: 'done' }
  | ({ readonly status: 'cluster error' } & Pick<ClusterError, 'code' | 'message'>)
  | ({ readonly status: 'error' } & Pick<
      RequestError,
      'code' | 'message' | 'member' | 'mayHaveRun'
    >)
  | {
      readonly status: 'coded';
      readonly code: string;
      readonly message: string;
      readonly member: string;
    };

/** A request that a thread sends, under an ID that it chose. */
export interface ThreadRequest {
  readonly id: number;
  readonly target: RequestTarget;
  readonly name: string;
  readonly payload: Payload;
  readonly options: RequestOptions;
}

export interface Task {
  readonly id: number;
  readonly members: Snapshot;
  readonly work: Work;
}

export interface Result {
  readonly value?: unknown;
  readonly error?: Error;
  /** In place of an `error` whose code must reach the caller of a request. */
  readonly failure?: Failure;
}

export type Loaded =
  | { readonly shape: PluginShape; readonly file: string }
  | { readonly problems: PluginError['problems'] };

/** Functions that the agent calls in a thread. Arguments and results are cloned. */
export interface ThreadFunctions {
  update(members: Snapshot): void;
  /** Aborts the signal of an event. */
  abort(id: number): void;
  /** Aborts the signal of a request whose caller has stopped waiting, and closes its stream. */
  cancelResponse(id: number, isExpired: boolean): void;
  /** Reads the stream that the thread has announced with `respondsWithStream`. */
  nextResponseItem(id: number): Promise<Result>;
  queryUpdate(query: number, update: QueryUpdate): void;
  queryEnd(query: number, early: boolean): void;
  /** Runs the check of a service. `abort` with the same id aborts its signal. */
  checkService(id: number, name: string): Promise<CheckResult | undefined>;
  /** Reads a pool. `abort` with the same id aborts its signal. */
  readPool(id: number, name: string, occasion: ReadOccasion): Promise<PoolReading>;
  reconfigure(config: PluginConfig): Promise<Result>;
  reloaded(): Promise<Result>;
  retire(): Promise<Result>;
  stop(): Promise<Result>;
}

/** Functions that a thread calls in the agent. */
export interface AgentFunctions
  extends Pick<
    HandlerContext,
    'count' | 'gauge' | 'problem' | 'timeline' | 'status' | 'inventory' | 'hasJoined'
  > {
  /** Resolves to a snapshot that has the new tags. */
  setTag(name: string, value: string | undefined): Promise<Snapshot>;
  watchService(name: string, options: WatchOptions): void;
  reportService(name: string, result: CheckResult): void;
  warn(name: string, message: string | undefined): void;
  removeService(name: string): void;
  /** Resolves to a snapshot that has the new tags. */
  declareServices(services: readonly ServiceDeclaration[]): Promise<Snapshot>;
  /** Runs the checks of all plugins. */
  runChecks(name: string): Promise<CheckResult | undefined>;
  watchPool(name: string): void;
  routing(name: string, nextPort?: number): Promise<Routing>;
  /** Checks the signed command of a call in progress. */
  authorize(id: number, resource: string): Promise<Authorization | undefined>;
  log(level: keyof HandlerContext['log'], text: string): void;
  event(name: string, payload: Payload, options: EventOptions | undefined): Promise<void>;
  request(request: ThreadRequest): Promise<RequestResult>;
  /** Sends a request for a stream, and resolves to its first item. */
  requestStream(request: ThreadRequest): Promise<RequestResult>;
  nextItem(id: number): Promise<RequestResult>;
  cancelRequest(id: number): void;
  /** Says that this thread has the stream with which the task `id` responds. */
  respondsWithStream(id: number): void;
  /** Starts forwarding requests with this name to the threads. */
  onRequest(name: string): void;
  offRequest(name: string): void;
  /** Sends a query under an ID that the thread chose. Resolves to its deadline. */
  query(number: number, name: string, payload: Payload, options: QueryOptions): Promise<number>;
  closeQuery(number: number): void;
  /** Responds to the query that call `id` is handling. */
  respond(id: number, payload: Payload): Promise<void>;
  outOfMemory(): void;
  /** Resolves once all earlier calls have arrived. */
  flush(): void;
}
