import { isDeepStrictEqual } from 'node:util';
import type { LogLevel, Tags } from '@tserf/core';
import { byCodePoint, errorText } from '@tserf/core/internal';
import { downServices, hasUnlistedDown, mayBeDown } from '../node/tags/down-tag.js';
import { drainedServices, drainTag, isDrained } from '../node/tags/drain-tag.js';
import { nextPortsTag, portsTag } from '../node/tags/ports-tag.js';
import { type AgentClock, realClock, waitAtMost } from '../system/clock.js';
import type { CheckResult } from './check.js';
import type { CheckState } from './check-state.js';
import { FreshChecks } from './fresh-checks.js';
import type { Balancers } from './pools/balancers.js';
import { NodePools, type NodePoolsHost } from './pools/node-pools.js';
import { type Routing, routingOf } from './pools/routing.js';
import {
  type FreshCheck,
  isBehind,
  type LocalService,
  propagationMs,
  type ServiceDeclaration,
  type ServiceFacts,
  type ServiceReport,
  serviceReport,
} from './service-report.js';
import type { Doubt, InterimHealth, ServiceCondition } from './vocabulary.js';
import type { Watcher } from './watcher.js';

export interface NodeServicesHost extends Partial<NodePoolsHost> {
  /** Omitted for a node that has no cluster to ask. */
  readonly balancers?: Pick<
    Balancers,
    'ask' | 'foresee' | 'recent' | 'poolsOf' | 'forgetConfirmation' | 'tagsAnnounced'
  >;
  /** Default: the real one. */
  readonly clock?: AgentClock;
  setTag(owner: object, name: string, value: string | undefined): Promise<void>;
  /** Immediately broadcasts any `down` tag change that is being held back by rate limiting. */
  flushTags(): Promise<void>;
  log(level: LogLevel, text: string): void;
  /** Called when the result of `list` may have changed. */
  changed?(): void;
}

/**
 * How long the first checks may delay the node from going online. A service whose check takes
 * longer is drained until the check passes.
 */
const firstChecksLimitMs = 2_000;

/**
 * The services of this node across all plugins. It derives the `drain` and `ports` tags from their
 * declarations, and gathers the facts that decide a service's availability. See
 * docs/internals/protocol/rollouts.md, "Availability".
 */
export class NodeServices {
  readonly pools: NodePools;
  readonly #host: NodeServicesHost;
  readonly #clock: AgentClock;
  readonly #plugins = new Set<Watcher>();
  /** Declarations by plugin. During a reload, this also contains those of stopped plugins. */
  readonly #declarations = new Map<Watcher, ReadonlyMap<string, ServiceDeclaration>>();
  readonly #fresh: FreshChecks;
  #reloads = 0;
  #isInMaintenance = false;
  #startupGraceEndMs: number | undefined;
  #drainsStarting = false;
  /** The last value of each derived tag. */
  readonly #derived = new Map<string, { readonly value: string; readonly sent: Promise<void> }>();
  #announced: Tags = {};
  #operatorTags: Tags = {};
  /** The announced tags that were replaced within the last `propagationMs`, oldest first. */
  #replaced: { readonly tags: Tags; readonly atMs: number }[] = [];

  constructor(host: NodeServicesHost) {
    this.#host = host;
    this.#clock = host.clock ?? realClock;
    this.#fresh = new FreshChecks(this.#clock, (name) => this.#checkForLease(name));
    this.pools = new NodePools({ members: () => [], ...host });
  }

  /**
   * When the services' startup grace period expires, on the monotonic clock. Undefined
   * once the plugins have started.
   */
  get startupGraceEndMs(): number | undefined {
    return this.#startupGraceEndMs;
  }

  /** Grants a grace period to every service that is watched between now and `endStartup`. */
  beginStartup(graceMs: number): void {
    if (graceMs > 0) this.#startupGraceEndMs = this.#clock.nowMs() + graceMs;
  }

  endStartup(): void {
    this.#startupGraceEndMs = undefined;
  }

  /**
   * Drains the services that are still starting. Call this before the node goes online. It first
   * waits briefly for the initial checks, so that restarting the agent doesn't drain healthy
   * services.
   */
  async drainStarting(): Promise<void> {
    const checks = [...this.#plugins].map((plugin) => plugin.firstChecks());
    await waitAtMost(this.#clock, firstChecksLimitMs, Promise.all(checks));
    this.#drainsStarting = true;
    await this.#updateDrain();
  }

  /** Called when a plugin's set of watched services changes, or one of them finishes starting. */
  checksChanged(): void {
    if (this.#drainsStarting) void this.#updateDrain();
    this.#host.changed?.();
  }

  /** Returns all services (see `names`) in the form that is published to other members. */
  list(): LocalService[] {
    const starting = new Set(this.#startingNames());
    return this.names().map((name) => {
      const declarations = this.#declarationsOf(name);
      const isStarting = starting.has(name) || declarations.some((each) => each.isStarting);
      const running = isStarting || this.#isRestartHidden(name) ? 'starting' : 'ready';
      const doubt = this.#doubtAbout(name);
      const isDown = this.#statesOf(name).some((state) => state.isDown);
      const interim = this.#interimHealthOf(name);
      const isBuilding = declarations.some((each) => each.isBuilding);
      const owner = declarations.findLast((each) => each.owner)?.owner;
      const version = declarations.findLast((each) => each.version)?.version;
      const { stop, isStopping } = declarations.findLast((each) => each.stop) ?? {};
      const startedMs = declarations.findLast((each) => each.startedMs)?.startedMs;
      const healthPath = declarations.findLast((each) => each.healthPath)?.healthPath;
      return {
        name,
        ...(owner && { owner }),
        condition: isBuilding || this.#isEmpty(name) ? 'empty' : running,
        ...(isBuilding && { isBuilding }),
        ...(version && { version }),
        ...(stop && { stop }),
        ...(isStopping && { isStopping }),
        ...(startedMs && { startedMs }),
        ...(doubt && { doubt }),
        ...(isDown && hasUnlistedDown(this.#announced) && { isDown }),
        ...(interim && { interim }),
        ...(healthPath && { healthPath }),
        ...(isBehind(declarations) && { isBehind: true }),
      };
    });
  }

  /** Other members see a restart in the `drain` tag, unless that covers all services already. */
  #isRestartHidden(name: string): boolean {
    return drainedServices(this.#announced) === 'all' && this.isRestarting(name);
  }

  #interimHealthOf(name: string): InterimHealth | undefined {
    const plugins = [...this.#plugins];
    const found = plugins.map((plugin) => plugin.interimHealthOf(name));
    if (found.includes('failing')) return 'failing';
    const isStillDown = plugins.some((each, index) => each.stateOf(name)?.isDown && !found[index]);
    return found.includes('passing') && !isStillDown ? 'passing' : undefined;
  }

  /** See `ServiceDeclaration.isExpected`. */
  isExpected(name: string): boolean {
    return [...this.#declarations.values()].some((each) => each.get(name)?.isExpected);
  }

  add(plugin: Watcher): void {
    this.#plugins.add(plugin);
  }

  /**
   * Removes a stopped plugin. During a reload, its declarations are kept until its successor has
   * started.
   */
  async remove(plugin: Watcher): Promise<void> {
    this.#plugins.delete(plugin);
    if (this.#reloads === 0) await this.declare(plugin, []);
  }

  /**
   * Keeps the declarations of stopped plugins until `started` resolves, so that drained services
   * stay in the `drain` tag throughout a reload.
   */
  async keepDeclarationsUntil(started: Promise<unknown>): Promise<void> {
    this.#reloads += 1;
    await started;
    this.#reloads -= 1;
    const stopped = [...this.#declarations.keys()].filter((plugin) => !this.#plugins.has(plugin));
    await Promise.all(stopped.map((plugin) => this.remove(plugin)));
  }

  /** Replaces a plugin's declarations. Resolves once the tags have been sent, and never rejects. */
  async declare(plugin: Watcher, services: readonly ServiceDeclaration[]): Promise<void> {
    const before = this.#declarations.get(plugin);
    const now = new Map(services.map((service) => [service.name, service]));
    if (now.size === 0) this.#declarations.delete(plugin);
    else this.#declarations.set(plugin, now);
    for (const name of new Set([...(before?.keys() ?? []), ...now.keys()]))
      this.#noteDeclaration(name, before?.get(name), now.get(name));
    if (!isDeepStrictEqual(before, this.#declarations.get(plugin))) this.#host.changed?.();
    // Tags change in order, so no member sees the end of a drain with the old port.
    await Promise.all([this.#updatePorts(), this.#updateDrain()]);
  }

  #noteDeclaration(name: string, before?: ServiceDeclaration, now?: ServiceDeclaration): void {
    if (before?.condition !== now?.condition) this.#fresh.forget(name);
    const wasChanging = before?.condition === 'changing';
    const isChanging = now?.condition === 'changing';
    const hasSwitched = before?.isDrained !== now?.isDrained || before?.port !== now?.port;
    if (isChanging && (hasSwitched || !wasChanging)) this.#host.balancers?.forgetConfirmation(name);
    if (!wasChanging) return;
    for (const plugin of this.#plugins) {
      if (hasSwitched || !isChanging) void plugin.recheck(name);
      if (isChanging) continue;
      if (now?.downtime && !this.#isInMaintenance) plugin.recordDowntime(name, now.downtime);
      if (!this.isChanging(name)) plugin.changed(name);
    }
  }

  /**
   * Drops a crashed plugin's declarations, except `empty` ones. The plugin is no longer changing
   * any service, but an empty service is still empty.
   */
  keepOnlyEmpty(plugin: Watcher): Promise<void> {
    const declared = [...(this.#declarations.get(plugin)?.values() ?? [])];
    return this.declare(
      plugin,
      declared.filter(({ condition }) => condition === 'empty'),
    );
  }

  /** Records the tags being announced to the cluster, and the subset that the operator set. */
  tagsAnnounced(tags: Tags, operatorTags: Tags): void {
    const nowMs = this.#clock.nowMs();
    const recent = this.#replaced.filter(({ atMs }) => nowMs - atMs < propagationMs);
    this.#replaced = [...recent, { tags: this.#announced, atMs: nowMs }];
    // Discard the cached success of a service that has just gone down, so that it doesn't override
    // the more recent failures.
    const wereDown = downServices(this.#announced);
    for (const name of downServices(tags)) if (!wereDown.includes(name)) this.forgetPass(name);
    this.#announced = tags;
    this.#operatorTags = operatorTags;
    this.#host.changed?.();
    this.#host.balancers?.tagsAnnounced(tags, this.names());
  }

  /** All services that a plugin watches, reports or declares, sorted. */
  names(): string[] {
    const declared = this.#allDeclarations().map(({ name }) => name);
    const watched = [...this.#plugins].flatMap((plugin) => plugin.names());
    return [...new Set([...declared, ...watched])].sort(byCodePoint);
  }

  /** Checks still run during maintenance, but don't count toward availability. */
  get isInMaintenance(): boolean {
    return this.#isInMaintenance;
  }

  /**
   * Enters or leaves maintenance. Leaving resets the flapping state, because restarts during
   * maintenance are intentional.
   */
  setMaintenance(isInMaintenance: boolean): void {
    if (this.#isInMaintenance && !isInMaintenance)
      for (const plugin of this.#plugins) for (const name of plugin.names()) plugin.changed(name);
    this.#isInMaintenance = isInMaintenance;
  }

  isChanging(name: string): boolean {
    return this.#conditionOf(name) === 'changing';
  }

  /** Whether a change has drained a service. */
  isRestarting(name: string): boolean {
    const declarations = this.#declarationsOf(name);
    return declarations.some(({ condition, isDrained }) => condition === 'changing' && isDrained);
  }

  /** Runs every plugin's check for a service. Resolves to the first failure, if there is one. */
  async check(name: string): Promise<CheckResult | undefined> {
    return worstOf(await Promise.all([...this.#plugins].map((plugin) => plugin.checkNow(name))));
  }

  /**
   * Reports availability from cached state. Returns undefined if this node doesn't run the service.
   */
  known(name: string): ServiceReport | undefined {
    return this.#report(name, this.#fresh.recent(name) ?? { status: 'none' });
  }

  /** See `Services.routing`. */
  async routing(name: string, nextPort?: number): Promise<Routing> {
    const balancers = this.#conditionOf(name) && this.#host.balancers;
    if (balancers === undefined) return routingOf(name, this.#announced, []);
    return nextPort === undefined ? balancers.ask(name) : balancers.foresee(name, nextPort);
  }

  /** Reports availability based on a fresh check and the load balancers. Takes at most 1.5 s. */
  async probe(name: string): Promise<ServiceReport | undefined> {
    if (this.#conditionOf(name) !== 'ready') return this.known(name);
    const [fresh] = await Promise.all([this.#fresh.get(name), this.routing(name)]);
    return this.#report(name, fresh);
  }

  /** Keeps `probe` from reusing a check that has passed. Failures still count. */
  forgetPass(name: string): void {
    if (this.#fresh.recent(name)?.status === 'passed') this.#fresh.forget(name);
  }

  /**
   * Checks a service for a lease request. The result is recorded only if the service is down or
   * starting, so that these extra checks can speed up recovery but never raise alerts.
   */
  async #checkForLease(name: string): Promise<CheckResult | undefined> {
    const checking = [...this.#plugins].map(async (plugin) => {
      const result = await plugin.checkNow(name);
      const isUnavailable = plugin.stateOf(name)?.isDown || plugin.isStarting(name);
      if (result && isUnavailable && !this.isChanging(name)) plugin.record(name, result, 1);
      return result;
    });
    const results = await Promise.all(checking);
    const isUp = this.#statesOf(name).every(({ isDown }) => !isDown);
    if (isUp && mayBeDown(this.#announced, name)) void this.#host.flushTags();
    return worstOf(results);
  }

  #report(name: string, fresh: FreshCheck): ServiceReport | undefined {
    const condition = this.#conditionOf(name);
    if (condition === undefined) return undefined;
    const states = this.#statesOf(name);
    const flapping = states.find(({ isFlapping }) => isFlapping);
    const down = states.find(({ isDown }) => isDown);
    const lastCovering = this.#replaced.findLast(
      ({ tags }) => isDrained(tags, name) || mayBeDown(tags, name),
    );
    return serviceReport({
      name,
      condition,
      health: flapping ? 'flapping' : down ? 'down' : 'up',
      reason: (flapping ?? down)?.reason,
      announcedDownBy: this.#announcedDownBy(name),
      isAnnouncedDrained: isDrained(this.#announced, name),
      isDrainedByAgent:
        drainedServices(this.#announced) === 'all' ||
        isDrained(this.#operatorTags, name) ||
        [...this.#plugins].some((plugin) => plugin.isStarting(name)),
      declarations: this.#declarationsOf(name),
      sinceReturnMs: this.#clock.nowMs() - (lastCovering?.atMs ?? Number.NEGATIVE_INFINITY),
      fresh,
      routing: this.#host.balancers?.recent(name),
      pools: this.#host.balancers?.poolsOf(name),
    });
  }

  #announcedDownBy(name: string): ServiceFacts['announcedDownBy'] {
    if (downServices(this.#operatorTags).includes(name)) return 'operator';
    return mayBeDown(this.#announced, name) ? 'checks' : undefined;
  }

  /** Undefined if no plugin watches, reports or declares the service. */
  #conditionOf(name: string): ServiceCondition | undefined {
    const declared = [...this.#declarations.values()].map((each) => each.get(name)?.condition);
    if (declared.includes('changing')) return 'changing';
    if (declared.includes('empty')) return 'empty';
    return declared.includes('ready') || this.#statesOf(name).length > 0 ? 'ready' : undefined;
  }

  #doubtAbout(name: string): Doubt | undefined {
    if (this.#isEmpty(name)) return undefined;
    const checking = [...this.#plugins].filter((plugin) => plugin.stateOf(name) !== undefined);
    if (checking.length === 0) return 'no-check';
    const doubts = checking.map((plugin) => plugin.doubtAbout(name));
    return doubts.includes(undefined) ? undefined : doubts[0];
  }

  #isEmpty(name: string): boolean {
    return [...this.#declarations.values()].some((each) => each.get(name)?.condition === 'empty');
  }

  #declarationsOf(name: string): ServiceDeclaration[] {
    return [...this.#declarations.values()].flatMap((each) => each.get(name) ?? []);
  }

  #allDeclarations(): ServiceDeclaration[] {
    return [...this.#declarations.values()].flatMap((each) => [...each.values()]);
  }

  #startingNames(): string[] {
    return [...this.#plugins].flatMap((each) =>
      each.names().filter((name) => each.isStarting(name)),
    );
  }

  #updateDrain(): Promise<void> {
    const declared = this.#allDeclarations().flatMap(({ name, isDrained }) =>
      isDrained ? name : [],
    );
    const names = new Set([...declared, ...(this.#drainsStarting ? this.#startingNames() : [])]);
    return this.#setTag(drainTag, [...names].sort(byCodePoint).join(','));
  }

  #updatePorts(): Promise<void> {
    const ports = new Map<string, number>();
    for (const { name, port } of this.#allDeclarations()) if (port) ports.set(name, port);
    return this.#setTag(portsTag, nextPortsTag(this.#derived.get(portsTag)?.value ?? '', ports));
  }

  async #setTag(tag: string, value: string): Promise<void> {
    if (value !== (this.#derived.get(tag)?.value ?? ''))
      this.#derived.set(tag, { value, sent: this.#send(tag, value) });
    await this.#derived.get(tag)?.sent;
  }

  #statesOf(name: string): CheckState[] {
    return [...this.#plugins].flatMap((plugin) => plugin.stateOf(name) ?? []);
  }

  async #send(tag: string, value: string): Promise<void> {
    try {
      await this.#host.setTag(this, tag, value || undefined);
    } catch (error) {
      // The tag is set locally and will still spread by gossip.
      this.#host.log(
        'WARN',
        `agent: Cannot confirm that the ${tag} tag was broadcast: ${errorText(error)}`,
      );
    }
  }
}

function worstOf(results: readonly (CheckResult | undefined)[]): CheckResult | undefined {
  const known = results.filter((result) => result !== undefined);
  return known.find(({ problem }) => problem !== undefined) ?? known[0];
}
