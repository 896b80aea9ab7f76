import { type NodeSummary, nodeReportQuery, servicesQuery } from '@tserf/agent/experimental';
import type { Recorder } from '@tserf/agent/http';
import { downServices, type HttpHost } from '@tserf/agent/http';
import type { ClusterStatus } from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import { within } from '@tserf/core/internal';
import type {
  Entry,
  Headline,
  Kind,
  Node,
  Problem,
  Resource,
  Service,
  ServiceDetail,
} from '../../api/schemas.js';
import { summarizeChecks } from './check-summary.js';
import { KindView } from './kind-view.js';
import { PluginEntries } from './plugin-entries.js';
import { onlyRepeats } from './repeated-problems.js';
import { rolloutPlugins } from './rollout-plugins.js';
import { Survey } from './survey.js';

const tickMs = 500;

/**
 * The interval for polling all nodes. It starts at 2 seconds and grows with the cluster, since each
 * query produces many replies.
 */
const roundMs = (members: number) => Math.max(2_000, members * 15);

/** The interval for polling health check results. */
const servicesMs = 15_000;

/** How long each of the first three rounds of queries waits for slow nodes. */
const firstRepliesMs = 700;

/** Maximum number of nodes that are queried directly at the same time. */
const directLimit = 100;

/** A problem that a node has with a resource. */
interface ResourceProblem {
  readonly resource: Resource;
  readonly reason: string;
  /** Whether the node lacks the resource's desired state. */
  readonly isBehind: boolean;
}

/** The members, and the status that was computed from them. */
interface Snapshot {
  readonly members: readonly SerfMember[];
  readonly status: ClusterStatus;
}

/**
 * The whole cluster as this agent sees it. It polls the other nodes, so it exists only while
 * clients read it.
 */
export class ClusterView {
  /** Resolves when the first replies have arrived. */
  readonly complete: Promise<void>;
  isComplete = false;
  readonly #host: HttpHost;
  readonly #recorder: Recorder;
  readonly #reports;
  readonly #services;
  readonly #pluginEntries: PluginEntries;
  #snapshot: Snapshot;
  /** Keyed by service name. */
  #checks = new Map<string, ServiceDetail['checks']>();
  /** Keyed by plugin name. */
  #kindViews = new Map<string, KindView>();
  #coordinates = new Map<string, Node['coordinate']>();
  /** Each live member's down services as of the last tick. */
  #troubles = new Map<string, string>();
  readonly #pollErrors: unknown[] = [];
  readonly #dueMs = { nodes: 0, kinds: 0, services: 0 };

  /**
   * Resolves as soon as the status is known. The view then calls `onUpdate` twice a second, until
   * `signal` is aborted.
   */
  static async open(
    host: HttpHost,
    recorder: Recorder,
    onUpdate: (view: ClusterView) => void,
    signal: AbortSignal,
  ): Promise<ClusterView> {
    return new ClusterView(host, recorder, await takeSnapshot(host), onUpdate, signal);
  }

  private constructor(
    host: HttpHost,
    recorder: Recorder,
    snapshot: Snapshot,
    onUpdate: (view: ClusterView) => void,
    signal: AbortSignal,
  ) {
    this.#host = host;
    this.#snapshot = snapshot;
    this.#recorder = recorder;
    this.#reports = new Survey(host, nodeReportQuery, {});
    this.#services = new Survey(host, servicesQuery, {});
    this.#pluginEntries = new PluginEntries(host);
    this.complete = this.#start().catch((error) => void this.#pollErrors.push(error));
    const tick = async () => {
      // A tick doesn't wait for replies, so a later tick reports the error of a poll.
      for (const poll of [this.#pollNodes(), this.#pollKinds(), this.#fetchEntries()])
        poll.catch((error) => this.#pollErrors.push(error));
      await this.#update();
      this.isComplete = true;
      onUpdate(this);
      if (this.#pollErrors.length > 0) throw this.#pollErrors.splice(0)[0];
    };
    void this.complete.then(() => host.supervise('the dashboard', tick, { wait: tickMs, signal }));
  }

  get headline(): Headline {
    return this.#snapshot.status.headline;
  }

  get services(): Service[] {
    return this.#snapshot.status.services.map((service) => ({
      ...service,
      checks: summarizeChecks(this.#checks.get(service.name) ?? []),
    }));
  }

  /** Undefined if there is no such service. */
  serviceDetail(name: string): ServiceDetail | undefined {
    const exists = this.#snapshot.status.services.some((service) => service.name === name);
    return exists ? { checks: this.#checks.get(name) ?? [] } : undefined;
  }

  get kinds(): Kind[] {
    return [...this.#kindViews.values()].flatMap(({ kind }) => kind ?? []);
  }

  get resources(): Resource[] {
    return [...this.#kindViews.values()].flatMap(({ resources }) => resources);
  }

  /** The timeline entries that are stored on the nodes, from rollouts and plugins. */
  get entries(): Entry[] {
    const rolloutEntries = [...this.#kindViews.values()].flatMap(({ entries }) => entries);
    return [...rolloutEntries, ...this.#pluginEntries.entries];
  }

  /**
   * Filters out events that merely announce the result of a rollout or reconciliation, so that each
   * result appears once.
   */
  withoutAnnouncements(recorded: readonly Entry[]): Entry[] {
    const views = [...this.#kindViews.values()];
    return recorded.filter((entry) => !views.some((view) => view.isAnnouncement(entry)));
  }

  /** All members, and the nodes that are no longer members but still expected. */
  get nodes(): Node[] {
    const { members, status } = this.#snapshot;
    const resourceProblems = new Map<string, ResourceProblem[]>();
    for (const resource of this.resources)
      for (const { name, state, problem: reason } of resource.nodes)
        if (reason)
          append(resourceProblems, name, { resource, reason, isBehind: state !== 'current' });
    const down = new Map<string, string[]>();
    for (const service of status.services)
      for (const { node, state } of service.nodes)
        if (state === 'down') append(down, node, service.name);
    const summaries = new Map(status.nodes.map((summary) => [summary.name, summary]));
    const memberNames = new Set(members.map(({ name }) => name));
    const memberNodes = members.map((member) => {
      const { name } = member;
      return this.#nodeOf(member, summaries.get(name), down.get(name), resourceProblems.get(name));
    });
    return [
      ...memberNodes,
      ...status.nodes.filter(({ name }) => !memberNames.has(name)).map(formerMember),
    ];
  }

  /**
   * Runs the first three rounds of queries in order, because each depends on the earlier ones. The
   * node reports list the rollout kinds, and the nodes and kinds together determine which entries
   * to fetch.
   */
  async #start(): Promise<void> {
    await within(firstRepliesMs, this.#pollNodes(), undefined);
    await within(firstRepliesMs, this.#pollKinds(), undefined);
    await within(firstRepliesMs, this.#fetchEntries(), undefined);
    await this.#update();
    this.isComplete = true;
  }

  async #update(): Promise<void> {
    // This only rejects while the agent is shutting down.
    this.#snapshot = await takeSnapshot(this.#host).catch(() => this.#snapshot);
    for (const view of this.#kindViews.values()) await view.update(this.#snapshot?.status);
    this.#checks = new Map();
    for (const [node, checks] of this.#services.live())
      for (const check of checks) append(this.#checks, check.name, { ...check, node });
  }

  /**
   * Queries all nodes periodically, and immediately queries those that have joined or whose
   * services have changed.
   */
  async #pollNodes(): Promise<void> {
    const live = this.#host.members().filter(({ status }) => status === 'alive');
    const down = new Map(live.map(({ name, tags }) => [name, downServices(tags).join()]));
    const changed = [...down.keys()].filter((name) => this.#troubles.get(name) !== down.get(name));
    this.#troubles = down;
    const intervalMs = roundMs(live.length);
    const isRoundDue = this.#isDue('nodes', intervalMs);
    const servicesIntervalMs = Math.max(servicesMs, intervalMs);
    const areServicesDue = this.#isDue('services', servicesIntervalMs);
    this.#reports.forgetOlderThan(3 * servicesIntervalMs);
    this.#services.forgetOlderThan(3 * servicesIntervalMs);
    await Promise.all([
      this.#reports.ask(isRoundDue ? undefined : changed.slice(0, directLimit)),
      this.#services.ask(areServicesDue ? undefined : changed.slice(0, directLimit)),
      isRoundDue && this.#readCoordinates(),
    ]);
  }

  /**
   * Queries all nodes for their resources periodically, and immediately for a new kind. In between,
   * polls running rollouts.
   */
  async #pollKinds(): Promise<void> {
    const self = this.#host.local.name;
    const known = this.#kindViews;
    this.#kindViews = new Map(
      rolloutPlugins(this.#reports.live(), self).map((plugin) => [
        plugin,
        known.get(plugin) ?? new KindView(this.#host, self, plugin),
      ]),
    );
    const intervalMs = roundMs(this.#troubles.size);
    const isRoundDue = this.#isDue('kinds', intervalMs);
    const polls = [...this.#kindViews].map(([plugin, view]) => {
      view.reports.forgetOlderThan(3 * intervalMs + servicesMs);
      return isRoundDue || !known.has(plugin) ? view.reports.ask() : view.pollCoordinators();
    });
    await Promise.all(polls);
  }

  async #fetchEntries(): Promise<void> {
    const newestIds = new Map<string, string>();
    for (const [node, { newestTimelineId }] of this.#reports.live())
      if (newestTimelineId !== undefined) newestIds.set(node, newestTimelineId);
    await Promise.all([
      this.#pluginEntries.fetch(newestIds),
      ...[...this.#kindViews.values()].map((view) => view.fetchHistories()),
    ]);
  }

  #isDue(round: 'nodes' | 'kinds' | 'services', intervalMs: number): boolean {
    const isDue = performance.now() >= this.#dueMs[round];
    if (isDue) this.#dueMs[round] = performance.now() + intervalMs;
    return isDue;
  }

  async #readCoordinates(): Promise<void> {
    const microseconds = (seconds: number) => Number(seconds.toFixed(6));
    const reading = this.#host.members().map(async ({ name }) => {
      // This rejects if coordinates are disabled.
      const exact = await this.#host.coordinate(name).catch(() => undefined);
      const coordinate = exact && {
        vec: exact.vec.map(microseconds),
        height: microseconds(exact.height),
        adjustment: microseconds(exact.adjustment),
      };
      return [name, coordinate] as const;
    });
    this.#coordinates = new Map(await Promise.all(reading));
  }

  #nodeOf(
    member: SerfMember,
    summary: NodeSummary | undefined,
    down: readonly string[] = [],
    resourceProblems: readonly ResourceProblem[] = [],
  ): Node {
    const { name, address, port, status, tags } = member;
    const coordinate = this.#coordinates.get(name);
    const node = { name, address, port, status, ...stateOf(summary), tags, coordinate };
    const since = awaySince(summary) ?? this.#recorder.since(member);
    if (status !== 'alive') return { ...node, since, problems: [] };
    const report = this.#reports.of(name);
    const warnings = warningProblems(summary, resourceProblems);
    // This warning lists the resources that are behind, along with their problems.
    const hasBehindWarning = warnings.some(({ name }) => name === 'behind');
    return {
      ...node,
      since: Math.max(since ?? 0, report?.startedAtMs ?? 0) || undefined,
      load: report?.load,
      cores: report?.cores,
      memory: report?.memory,
      disk: report?.disk,
      queries: report?.queries,
      problems: [
        ...down.map((service) => this.#serviceProblem(name, service)),
        ...resourceProblems
          .filter(({ resource }) => !down.includes(resource.name))
          .filter(({ isBehind }) => !(isBehind && hasBehindWarning))
          .map(
            ({ resource, reason }): Problem => ({ kind: 'resource', name: resource.name, reason }),
          ),
        ...warnings,
      ],
    };
  }

  #serviceProblem(node: string, name: string): Problem {
    const service = this.#services.of(node)?.find((each) => each.name === name);
    if (service?.state !== 'down') return { kind: 'service', name };
    const { reason, forMs } = service;
    const receivedAt = this.#services.receivedAt(node);
    const since = forMs === undefined || receivedAt === undefined ? undefined : receivedAt - forMs;
    return { kind: 'service', name, reason, since };
  }
}

async function takeSnapshot(host: HttpHost): Promise<Snapshot> {
  const members = host.members();
  return { members, status: await host.status() };
}

function append<Value>(lists: Map<string, Value[]>, key: string, value: Value): void {
  const list = lists.get(key) ?? [];
  list.push(value);
  lists.set(key, list);
}

function formerMember(summary: NodeSummary): Node {
  const since = awaySince(summary);
  return { name: summary.name, status: 'none', ...stateOf(summary), since, tags: {}, problems: [] };
}

function stateOf(summary: NodeSummary | undefined) {
  return {
    state: summary?.state,
    isOverdue: summary?.isOverdue ?? false,
    maintenance: summary?.maintenance,
    tserfVersion: summary?.tserfVersion,
  };
}

function awaySince(summary: NodeSummary | undefined): number | undefined {
  return summary?.state === 'failed' || summary?.state === 'stopped' ? summary.sinceMs : undefined;
}

/** Omits warnings in which a rollout plugin merely repeats the problems of its resources. */
function warningProblems(
  summary: NodeSummary | undefined,
  resourceProblems: readonly ResourceProblem[],
): Problem[] {
  const shown = resourceProblems.map(({ resource, reason }) => ({ name: resource.name, reason }));
  return (summary?.warnings ?? [])
    .filter(({ message }) => !onlyRepeats(message, shown))
    .map(({ name, message, sinceMs }) => ({
      kind: 'warning',
      name,
      reason: message,
      since: sinceMs,
    }));
}
