import type { GaugeRecord, HandlerRecord, ReloadReport, Stats } from '@tserf/client';
import type { CallBody } from '@tserf/client/protocol';
import type { Tags } from '@tserf/core';
import type { Action } from '../auth/permissions.js';

/** A declared request as a client sent it. Nothing in it has been validated. */
export interface PluginRequest extends CallBody {
  /** The name of the `handlers:` entry, which defaults to the plugin's name. */
  readonly handler: string;
  readonly plugin: string;
  readonly name: string;
  /** Aborted when the RPC connection that sent the request closes. */
  readonly disconnected?: AbortSignal;
}

/** What doesn't work after a reload: `errors` that it has caused, and `warnings` about older ones. */
export type ReloadFailures = Pick<ReloadReport, 'errors' | 'warnings'>;

/** A component that an agent runs alongside its cluster node, such as the RPC server. */
export interface Service {
  /** Called when the agent shuts down. Must be idempotent. */
  stop(): void | Promise<void>;
  /** Called before `stop`. The node can still talk to other members until this has resolved. */
  handOver?(): Promise<void>;
  /**
   * Resolves when the service has set the tags that peers must see from the start, or after
   * `limitMs`.
   */
  prepared?(limitMs: number): Promise<void>;
  /** Resolves when the service's first search for members has ended. It never rejects. */
  readonly searched?: Promise<void> | undefined;
  /** Called before this node leaves for a shutdown from which it is expected to return. */
  shuttingDown?(): Promise<void>;
  /** Called before a member, possibly this node, is permanently removed from the cluster. */
  removing?(node: string): Promise<void>;
  /** Rejects with a ConfigError if the service can't work with this configuration and these tags. */
  approve?(config: object, operatorTags: Tags): Promise<void>;
  /** Called when the operator has changed the tags without a reload. */
  tagsChanged?(): Promise<void>;
  /** Called when the agent has reloaded its configuration. */
  reload?(): Promise<void>;
  /** Waits up to `limitMs` for what the latest reload has started, and describes what has failed. */
  reloadFailures?(limitMs: number): Promise<ReloadFailures>;
  /** Passes a declared request to its plugin, and resolves to the encoded reply. */
  answerRequest?(request: PluginRequest): Promise<Uint8Array>;
  /** The permission that a client needs for a declared request. */
  actionFor?(request: Pick<PluginRequest, 'handler' | 'plugin' | 'name'>): Action;
  /** Sections that the service adds to the output of `info`. */
  stats?(): Stats;
  /** Returns the state of the event handlers that the service runs. */
  handlers?(): readonly HandlerRecord[];
  /** Returns the gauges that plugins currently report. */
  gauges?(): readonly GaugeRecord[];
}
