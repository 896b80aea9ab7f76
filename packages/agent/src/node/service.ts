import type { GaugeRecord, HandlerRecord, Stats } from '@tserf/client';
import type { CallBody } from '@tserf/client/protocol';
import type { Action } from '../auth/permissions.js';

/** A declared request as a client sent it. Nothing in it has been validated. */
export interface PluginRequest extends CallBody {
  /** The name of the handler's entry, which by default is that of the plugin. */
  readonly handler: string;
  readonly plugin: string;
  readonly name: string;
}

/** Something that an agent runs beside its cluster node, such as the RPC server. */
export interface Service {
  /** Called when the agent ends. Must be safe to call twice. */
  stop(): void | Promise<void>;
  /** Resolves when the service has set the tags that peers must see from the start, or after `limitMs`. */
  prepared?(limitMs: number): Promise<void>;
  /** Called before this node leaves for a shutdown, after which it is expected back. */
  shuttingDown?(): Promise<void>;
  /** Called before a member, which may be this node, is removed from the cluster for good. */
  removing?(node: string): Promise<void>;
  /** Called when the agent has reloaded its configuration. */
  reload?(): Promise<void>;
  /** Hands a declared request to its plugin, and resolves to the encoded reply. */
  answerRequest?(request: PluginRequest): Promise<Uint8Array>;
  /** The permission that a client needs for a declared request. */
  actionFor?(request: Pick<PluginRequest, 'handler' | 'plugin' | 'name'>): Action;
  /** Sections that the service adds to the output of `info`. */
  stats?(): Stats;
  /** What the service knows about the event handlers. */
  handlers?(): readonly HandlerRecord[];
  /** The figures that plugins report at present. */
  gauges?(): readonly GaugeRecord[];
}
