import { arch, availableParallelism, cpus, platform } from 'node:os';
import type {
  DeclaredRequest,
  GaugeRecord,
  HandlerRecord,
  InputOf,
  OutputOf,
  RequestOptions,
  Stats,
} from '@tserf/client';
import { callBody, declaredInput, requestOutput } from '@tserf/client/protocol';
import {
  type Cluster,
  ClusterError,
  type ClusterEvent,
  type TagChanges,
  type Tags,
  type UserEvent,
} from '@tserf/core';
import { changeTags, errorText, type JoinState, joinWarning, statsOf } from '@tserf/core/internal';
import { Access } from '../auth/access.js';
import type { Action } from '../auth/permissions.js';
import type { AccessConfig } from '../auth/settings.js';
import type { AgentStateFiles } from '../state/agent-state-files.js';
import type { Log } from '../system/log/log-record.js';
import type { LogRing } from '../system/log/log-ring.js';
import type { SystemConfig } from '../system/settings.js';
import { type Supervise, Supervisor } from '../system/supervisor.js';
import type { TelemetryConfig } from '../telemetry/settings.js';
import { Telemetry } from '../telemetry/telemetry.js';
import { ClusterOperations } from './cluster-operations.js';
import type { EventLoop } from './events/event-loop.js';
import { eventText } from './events/event-pattern.js';
import type { PluginRequest, ReloadFailures, Service } from './service.js';
import type { NodeConfig } from './settings.js';
import { configuredChanges, type LocalTags, type TagsListener } from './tags/local-tags.js';
import { Timeline } from './timeline.js';

/** Why an agent stopped: either it was shut down, or its engine failed or lost a name conflict. */
export type AgentExit =
  { readonly type: 'shutdown' } | { readonly type: 'failed'; readonly error: Error };

/** The settings of the node itself and of the features that it depends on. */
type BaseConfig = NodeConfig & AccessConfig & TelemetryConfig & SystemConfig;

/** The RPC listener, which is opened before the agent is created and closed with it. */
interface RpcPort {
  readonly address: { readonly host: string; readonly port: number };
  close(): Promise<void>;
}

export interface AgentParts<Config> {
  readonly config: BaseConfig & Config;
  /** Picks the fields that may change while the agent runs. */
  readonly reloadableOf: (config: object) => object;
  readonly logs: LogRing;
  readonly log: Log;
  readonly events: EventLoop;
  readonly tags: LocalTags;
  readonly stateFiles: AgentStateFiles;
  readonly cluster: Cluster;
  readonly rpcListener: RpcPort;
}

/**
 * A running agent: one cluster node with its settings, tags and services. Create one with
 * `startAgent`.
 *
 * `Config` describes any additional settings that the consumer reads. For example, the RPC server
 * takes an `Agent<RpcConfig>`.
 */
export class Agent<Config = unknown> extends ClusterOperations {
  /** The latest log records, for monitors. */
  readonly logs: LogRing;
  readonly stateFiles: AgentStateFiles;
  readonly telemetry: Telemetry;
  /**
   * Client permissions. The agent's methods don't check them; the service that receives a request
   * does.
   */
  readonly access: Access;
  /** Resolves when the agent has stopped for any reason. */
  readonly closed: Promise<AgentExit>;
  /** The timeline entries that this node's plugins add. */
  readonly timeline = new Timeline();
  /** Runs one of the agent's own background loops until it shuts down. */
  readonly supervise: Supervise;
  /** Raises one of the agent's own warnings, or resolves it. The status service provides it. */
  warn: ((name: string, message: string | undefined) => void) | undefined;
  #config: BaseConfig & Config;
  readonly #reloadableOf: (config: object) => object;
  readonly #rpcListener: RpcPort;
  readonly #cluster: Cluster;
  readonly #tags: LocalTags;
  readonly #events: EventLoop;
  readonly #services: Service[] = [];
  readonly #leaving = new AbortController();
  #online: Promise<void> = Promise.resolve();
  #joinState: JoinState = 'joining';
  #shutdown: Promise<void> | undefined;

  constructor(parts: AgentParts<Config>) {
    const { config, logs, log, events, tags, cluster, rpcListener } = parts;
    super(cluster, log);
    this.#config = config;
    this.#reloadableOf = parts.reloadableOf;
    this.access = new Access(config);
    this.logs = logs;
    this.stateFiles = parts.stateFiles;
    this.#rpcListener = rpcListener;
    this.#events = events;
    this.#tags = tags;
    this.#cluster = cluster;
    const stopping = new AbortController();
    const { supervise } = new Supervisor({
      signal: stopping.signal,
      logError: (line) => log('ERR', `agent: ${line}`),
      report: ([first]) => this.warn?.('agent', first),
    });
    this.supervise = supervise;
    this.addService({ stop: () => stopping.abort() });
    this.telemetry = new Telemetry({ config, log, supervise, readEngine: () => cluster.metrics() });
    this.addService(this.telemetry);
    this.subscribe((event) => log('INFO', `agent: Received event: ${eventText(event)}`));
    this.closed = cluster.closed.then(
      () => ({ type: 'shutdown' }),
      (error: Error) => this.#clusterFailed(error),
    );
  }

  /** The active settings, including changes from reloads. */
  get config(): BaseConfig & Config {
    return this.#config;
  }

  /** The RPC listen address. If port 0 was configured, this has the actual port. */
  get rpcAddress(): { readonly host: string; readonly port: number } {
    return this.#rpcListener.address;
  }

  /** The gossip listen address. If port 0 was configured, this has the actual port. */
  get bindAddress(): { readonly host: string; readonly port: number } {
    return this.#cluster.bind;
  }

  /** Aborted when this node starts leaving the cluster, or shuts down without leaving. */
  get leaving(): AbortSignal {
    return this.#leaving.signal;
  }

  /** Resolves once this node is communicating with others, or has stopped. `join` waits for it. */
  get online(): Promise<void> {
    return this.#online;
  }

  /** How far this node has come with finding its cluster. */
  get joinState(): JoinState {
    return this.#joinState;
  }

  joinStateChanged(state: JoinState): void {
    this.#joinState = state;
    this.warn?.('join', joinWarning(state));
  }

  /**
   * Brings the node online once the plugins' `setup` has finished. Call it before the plugins start,
   * because events that they send wait for `online`.
   *
   * @param haveStarted Resolves to whether all services have been added.
   */
  goOnlineAfterSetup(haveStarted: Promise<boolean>): void {
    this.#online = (async () => {
      if (!(await haveStarted)) return;
      await Promise.all(this.#services.map((service) => service.prepared?.(setupLimitMs)));
      await this.flushTags();
      // This fails only if the node has stopped, which `closed` reports.
      await this.#cluster.goOnline().catch(() => undefined);
    })();
  }

  /**
   * Leaves the cluster. Resolves once the other members have been notified, which takes about a
   * second. The agent keeps serving requests until `shutdown`.
   *
   * @param options.isTemporary Whether the node is expected back, as after a reboot. If not,
   *   neither it nor its services are reported as missing.
   */
  async leave({ isTemporary = false } = {}): Promise<void> {
    this.log('INFO', 'agent: requesting graceful leave from Serf');
    this.#leaving.abort();
    const { node } = this.#config;
    await Promise.all(
      this.#services.map((each) => (isTemporary ? each.shuttingDown?.() : each.removing?.(node))),
    );
    await this.#cluster.leave();
  }

  override async forceLeave(node: string, options: { readonly prune: boolean }): Promise<void> {
    if (node !== this.#config.node)
      await Promise.all(this.#services.map((service) => service.removing?.(node)));
    await super.forceLeave(node, options);
  }

  /**
   * Changes this node's tags, writing the tags file first. Resolves once the change has been
   * broadcast, and the entries of `handlers:` that they select are in effect.
   *
   * @throws {ConfigError} If those entries can't work together. The tags are then unchanged.
   */
  updateTags(changes: TagChanges): Promise<void> {
    const announce = async (changes: TagChanges) => {
      const applied = this.#services.map((service) => service.tagsChanged?.());
      await Promise.all([this.#cluster.updateTags(changes), ...applied]);
    };
    return this.#tags.update(changes, announce, (tags) => this.#approve(this.#config, tags));
  }

  /** The tags that the operator has set, in the configuration or at runtime. */
  get operatorTags(): Tags {
    return this.#tags.ofOperator;
  }

  /**
   * Sets a tag on behalf of a plugin, or removes it if `value` is undefined. Tags are frozen while
   * the node is leaving, because removing `drain=true` would route traffic to the node again.
   */
  async setPluginTag(plugin: object, name: string, value: string | undefined): Promise<void> {
    if (this.#leaving.signal.aborted) return;
    await this.#tags.setForPlugin(plugin, name, value, async (changes) => {
      if (!this.#leaving.signal.aborted) await this.#cluster.updateTags(changes);
    });
  }

  /**
   * Immediately broadcasts any `down` tag change that is being held back by rate limiting. Never
   * rejects.
   */
  async flushTags(): Promise<void> {
    if (this.#leaving.signal.aborted) return;
    const sending = this.#tags.flush((changes) => this.#cluster.updateTags(changes));
    await sending.catch((error) =>
      this.log('WARN', `agent: Cannot send tags: ${errorText(error)}`),
    );
  }

  /** What has been given up so that this node's tags fit, if anything. */
  get tagLoss(): string | undefined {
    return this.#tags.loss;
  }

  /** Calls `listener` now, and whenever this node sends new tags. */
  onTags(listener: TagsListener): void {
    this.#tags.listen(listener);
  }

  /**
   * Applies the reloadable settings of a new configuration. Tags that were set at runtime are kept.
   * Rejects if the new tags cannot be set, but still applies all other settings.
   *
   * @throws {ConfigError} If the entries that the tags select can't work together. Nothing has
   *   changed then.
   */
  async reload(config: BaseConfig & Config): Promise<void> {
    const before = this.#config;
    const next = { ...before, ...this.#reloadableOf(config) };
    const changes = configuredChanges(before.tags, config.tags);
    await this.#approve(next, changeTags(this.operatorTags, changes ?? {}));
    this.#config = next;
    this.access.configure(next);
    // The services need the new tags, but not their broadcast.
    const areSet = Promise.withResolvers<void>();
    const announce = (changes: TagChanges) => {
      areSet.resolve();
      return this.#cluster.updateTags(changes);
    };
    const tagged = changes === undefined ? Promise.resolve() : this.#tags.update(changes, announce);
    await Promise.race([areSet.promise, tagged.catch(() => undefined)]);
    await Promise.all(this.#services.map((service) => service.reload?.()));
    try {
      await tagged;
    } catch (error) {
      // Restore the old tags so that the next reload retries.
      if (this.#config.tags === config.tags) this.#config = { ...this.#config, tags: before.tags };
      throw error;
    }
  }

  async #approve(config: object, operatorTags: Tags): Promise<void> {
    await Promise.all(this.#services.map((service) => service.approve?.(config, operatorTags)));
  }

  /** Waits up to `limitMs` for what the latest reload has started, and describes what has failed. */
  async reloadFailures(limitMs: number): Promise<ReloadFailures> {
    const all = await Promise.all(
      this.#services.flatMap((service) => service.reloadFailures?.(limitMs) ?? []),
    );
    return {
      errors: all.flatMap(({ errors }) => errors),
      warnings: all.flatMap(({ warnings }) => warnings),
    };
  }

  /**
   * Returns the sections that `serf info` shows (protocol/rpc §8.14). All values are strings. The
   * operating system and architecture use Go's names so that dashboards built for Serf work.
   * `goroutines` is the number of resources that keep the event loop alive.
   */
  async stats(): Promise<Stats> {
    const counters = statsOf(this.telemetry.metrics.read());
    const own: Stats = {
      agent: { name: this.config.node, pid: String(process.pid), ...counters },
      runtime: {
        os: platform() === 'win32' ? 'windows' : platform(),
        arch: goArchitectures.get(arch()) ?? arch(),
        version: `node${process.version}`,
        max_procs: String(availableParallelism()),
        goroutines: String(process.getActiveResourcesInfo().length),
        cpu_count: String(cpus().length),
      },
      serf: await this.#cluster.stats(),
      tags: this.local.tags,
    };
    return Object.assign(own, ...this.#services.map((service) => service.stats?.()));
  }

  /**
   * Sends a declared request to one of this agent's plugins, like `client.call`. It does not check
   * permissions; see `actionFor`.
   *
   * @throws {CallError} If the plugin is missing, rejects the request or fails.
   */
  async call<Request extends DeclaredRequest>(
    request: Request,
    input: InputOf<Request>,
    options: RequestOptions = {},
  ): Promise<OutputOf<Request>> {
    const { plugin, name } = request;
    const { handler = plugin } = options;
    const body = callBody(request, await declaredInput(request, input), options);
    const reply = await this.answerRequest({ handler, plugin, name, ...body });
    return requestOutput(request, reply, options);
  }

  /** Passes a client's declared request to its plugin, and resolves to the encoded reply. */
  async answerRequest(request: PluginRequest): Promise<Uint8Array | undefined> {
    return this.#services.find(({ answerRequest }) => answerRequest)?.answerRequest?.(request);
  }

  /** The permission that a client needs for a declared request. */
  actionFor(request: Pick<PluginRequest, 'handler' | 'plugin' | 'name'>): Action {
    return this.#services.find(({ actionFor }) => actionFor)?.actionFor?.(request) ?? 'all';
  }

  /** All event handlers with their state. */
  handlers(): readonly HandlerRecord[] {
    return this.#services.flatMap((service) => service.handlers?.() ?? []);
  }

  /** Returns the gauges that plugins currently report. */
  gauges(): readonly GaugeRecord[] {
    return this.#services.flatMap((service) => service.gauges?.() ?? []);
  }

  /**
   * Calls `listener` for every event, coalesced as in Serf, until the returned function is called.
   *
   * @param onHeld Called at once for each user event that is held for coalescing.
   */
  subscribe(
    listener: (event: ClusterEvent) => void,
    onHeld?: (event: UserEvent) => void,
  ): () => void {
    return this.#events.subscribe(listener, onHeld);
  }

  /** Adds a service that stops with the agent. */
  addService(service: Service): void {
    this.#services.push(service);
  }

  /**
   * Stops the agent and all of its services. Unless `leave` was called first, other members see a
   * failure. Idempotent.
   */
  shutdown(): Promise<void> {
    this.#shutdown ??= this.#end();
    return this.#shutdown;
  }

  async #end(): Promise<void> {
    this.log('INFO', 'agent: requesting serf shutdown');
    this.#leaving.abort();
    this.#events.stop();
    const handedOver = Promise.all(this.#services.map((service) => service.handOver?.()));
    await Promise.all([
      ...this.#services.map((service) => service.stop()),
      this.#rpcListener.close(),
      handedOver.then(() => this.#cluster.shutdown()),
    ]);
    this.access.revokeIssued();
    this.log('INFO', 'agent: shutdown complete');
  }

  async #clusterFailed(error: Error): Promise<AgentExit> {
    if (error instanceof ClusterError && error.code === 'NAME_CONFLICT') {
      this.log('WARN', 'agent: Serf shutdown detected, quitting');
      await this.shutdown();
    }
    return { type: 'failed', error };
  }
}

/** How long the `setup` of plugins may keep this node offline. */
const setupLimitMs = 10_000;

const goArchitectures: ReadonlyMap<string, string> = new Map([
  ['x64', 'amd64'],
  ['ia32', '386'],
]);
