import { resolve } from 'node:path';
import type { GaugeRecord } from '@tserf/client';
import type {
  EventOptions,
  IncomingRequest,
  LogLevel,
  Payload,
  Query,
  QueryOptions,
  SerfMember,
} from '@tserf/core';
import { checkEventOptions, printable } from '@tserf/core/internal';
import type { Operators } from '@tserf/signing';
import type { NodeServices } from '../health/node-services.js';
import { ServiceTracker } from '../health/services.js';
import type { LocalLeases } from '../leases/lease-table.js';
import { askerOf } from '../node/declared-queries.js';
import type { Peers } from '../node/peers.js';
import { type TimelineEntry, timelineEntry } from '../node/timeline.js';
import { StateFiles, stateWarning } from '../state/state-files.js';
import { pluginStorage } from '../state/storage.js';
import type { InventoryOptions } from '../status/facts.js';
import type { ClusterStatus, InventoryNode } from '../status/protocol.js';
import { createDir } from '../system/create-dir.js';
import { loggerOf } from '../system/log/log-record.js';
import { Supervisor } from '../system/supervisor.js';
import { jsonPayload } from './handle-event.js';
import { type HandlerContext, liveMember } from './handler-context.js';
import { Counters, Gauges } from './measurements.js';
import { PluginPeers } from './plugin-peers.js';
import type { PluginResponse } from './plugin-responders.js';
import { problemText } from './problem-text.js';

/** The parts of the agent behind a plugin's context. */
export interface ResourceHost {
  self(): SerfMember;
  clusterName?(): string | undefined;
  members(): readonly SerfMember[];
  /** Default: true. */
  hasJoined?(): Promise<boolean>;
  readonly peers: Peers;
  event(name: string, payload: Payload, options: EventOptions): Promise<void>;
  query(name: string, payload: Payload, options: QueryOptions): Promise<Query>;
  setTag(plugin: object, name: string, value: string | undefined): Promise<void>;
  readonly services: NodeServices;
  status(): Promise<ClusterStatus>;
  inventory(options?: InventoryOptions): Promise<readonly InventoryNode[]>;
  readonly leases?: LocalLeases;
  readonly reconnect?: HandlerContext['reconnect'];
  operators?(): Operators | undefined;
  timeline?(entry: TimelineEntry): void;
  log(level: LogLevel, text: string): void;
  /** Returns the path of a handler's data directory, which may not exist yet. */
  dir(handler: string): string;
}

/** Failing background loops, `context.problem`, and saving the services' availability. */
export type ResourceProblem = 'loops' | 'own' | 'services';

export interface ResourceOwner {
  readonly name: string;
  /** Aborted when the plugin is stopped. */
  readonly signal: AbortSignal;
  options(): unknown;
  respond(request: IncomingRequest): Promise<PluginResponse>;
  report(source: ResourceProblem, problem: string | undefined): void;
}

/** A plugin's context, and everything that the plugin acquires through it. */
export class PluginResources {
  readonly context: HandlerContext;
  readonly services: ServiceTracker;
  readonly peers: PluginPeers;
  readonly supervisor: Supervisor;
  /** The plugin's own gauges. */
  readonly gauges = new Gauges();
  /** These gauges need no limit, because the number of services and warnings is already bounded. */
  readonly #serviceGauges = new Gauges(Infinity);
  readonly #counters = new Counters();
  /** The names of the tags that the plugin has set. */
  readonly #tags = new Set<string>();
  readonly #name: string;
  readonly #host: ResourceHost;

  constructor(owner: ResourceOwner, host: ResourceHost) {
    const { name, signal } = owner;
    this.#name = name;
    this.#host = host;
    const log = loggerOf((level, text) =>
      host.log(level, `agent: ${name}: ${printable(String(text))}`),
    );
    this.supervisor = new Supervisor({
      signal,
      logError: log.error,
      report: (problems) => owner.report('loops', problemText(problems)),
    });
    const { supervise } = this.supervisor;
    let created: string | undefined;
    const ownDir = () => {
      const dir = host.dir(name);
      // Create it only once, because the call is synchronous and blocks the agent.
      if (dir !== created) createDir(dir, 0o700);
      created = dir;
      return dir;
    };
    const stateFiles = new StateFiles(
      {
        warn: (message) => this.services.warn(stateWarning, message),
        logError: log.error,
      },
      pluginStorage(ownDir),
    );
    this.services = new ServiceTracker(
      {
        log,
        supervise,
        stateFiles,
        gauge: this.#serviceGauges.set,
        setTag: (tag, value) => host.setTag(this.services, tag, value),
        changed: () => host.services.checksChanged(),
        isChanging: (service) => host.services.isChanging(service),
        isRestarting: (service) => host.services.isRestarting(service),
        problem: (text) => owner.report('services', text),
        get dir() {
          return ownDir();
        },
      },
      host.services,
    );
    const { watch, report, warn, remove, list, declare, check, watchPool, routing } = this.services;
    this.peers = new PluginPeers(host.peers, (request) => owner.respond(request));
    this.context = {
      get options() {
        return owner.options();
      },
      get clusterName() {
        return host.clusterName?.();
      },
      get operators() {
        return host.operators?.();
      },
      get dir() {
        return ownDir();
      },
      stateFile: async (path, format) => stateFiles.open(resolve(ownDir(), path), format),
      stateDirectory: async (path, format) =>
        stateFiles.openDirectory(resolve(ownDir(), path), format),
      self: liveMember(() => host.self()),
      log,
      members: () => host.members(),
      hasJoined: async () => host.hasJoined?.() ?? true,
      ...this.peers.functions,
      async event(name, payload, options = {}) {
        checkEventOptions(options);
        await host.event(name, jsonPayload(payload), options);
      },
      query: async (name, payload, options = {}) => host.query(name, jsonPayload(payload), options),
      ...askerOf((name, payload, options) => host.query(name, payload, options)),
      setTag: (tag, value) => {
        this.#tags.add(tag);
        return host.setTag(this, tag, value);
      },
      services: { watch, report, warn, remove, list, declare, check, watchPool, routing },
      status: () => host.status(),
      inventory: (options) => host.inventory(options),
      leases: host.leases,
      reconnect: host.reconnect,
      timeline(note) {
        const entry = timelineEntry(note, name, host.self().name);
        host.timeline?.(entry);
      },
      signal,
      supervise,
      count: this.#counters.add,
      gauge: this.gauges.set,
      problem: (text) =>
        owner.report('own', text === undefined ? undefined : printable(String(text))),
    };
  }

  /** The plugin's own counters. */
  get counters(): Readonly<Record<string, number>> {
    return this.#counters.values();
  }

  /** The gauges of the plugin and of its services, for the agent's metrics. */
  get metrics(): GaugeRecord[] {
    return [...this.gauges.all(), ...this.#serviceGauges.all()].map((gauge) => ({
      ...gauge,
      labels: { handler: this.#name, ...gauge.labels },
    }));
  }

  async removeTags(): Promise<void> {
    const removing = [...this.#tags].map((tag) => this.#host.setTag(this, tag, undefined));
    await Promise.allSettled(removing);
  }
}
