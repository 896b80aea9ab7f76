import type { HandlerRecord, Stats } from '@tserf/client';
import type { PluginGauge } from '../plugins/plugin-runner.js';

/** Something that an agent runs beside its cluster node, such as the RPC server. */
export interface Service {
  /** Called when the agent ends. Must be safe to call twice. */
  stop(): void | Promise<void>;
  /** Called when the agent has reloaded its configuration. */
  reload?(): Promise<void>;
  /** Hands a request of an RPC client to the handler of this name. */
  request?(handler: string, payload: Uint8Array | undefined): Promise<Uint8Array | undefined>;
  /** The types of requests that only read, for the handler of this name. */
  reads?(handler: string): readonly string[] | undefined;
  /** Sections that the service adds to the output of `info`. */
  stats?(): Stats;
  /** What the service knows about the event handlers. */
  handlers?(): readonly HandlerRecord[];
  /** The figures that plugins report at present. */
  gauges?(): readonly PluginGauge[];
}
