import { type HistoryEntry, isInEffect } from '../../../src/protocol/history.js';
import { batchSize } from '../../../src/protocol/plan.js';
import {
  type RolloutSpec,
  type Spec,
  type VersionSpec,
  versionOf,
} from '../../../src/protocol/spec.js';
import type { Agent } from './agent.js';
import { minute, second } from './clock.js';
import type { Machine, PluginName } from './machine.js';
import { shouldBeStopped } from './owed.js';
import { isBad, pluginOf, resourceOf, type Service } from './service.js';
import type { ObservedRollout, Order } from './wiretap.js';
import type { World } from './world.js';

/**
 * The maximum age of the information that a decision is based on: the age of a report, plus the age
 * of the check in that report, plus network delay.
 */
const blindMs = 6 * second;

/** The maximum age of the check in a report. */
const cachedMs = second;

/** The same for a survey, which relies on scheduled checks. */
const noticeMs = 15 * second;

/** A call with which the engine puts a version in place. */
export interface Activation {
  readonly plugin: PluginName;
  /** A switch to a port names no spec, so it has only the version that runs there. */
  readonly spec: { readonly id?: string; readonly version: string | undefined } | undefined;
  readonly direction: 'forward' | 'back';
  readonly way: 'in place' | 'overlapping';
}

/** The period during which one plugin declares a service as changing. */
interface Change {
  readonly service: Service;
  readonly plugin: PluginName;
  readonly beganMs: number;
  /** Whether the node had leased the service to itself, as it does to reconcile. */
  readonly isOwn: boolean;
  /**
   * Whether the change is exempt from further checks, because it resumes an interrupted change or
   * has already been checked.
   */
  isJudged: boolean;
  /** The state of the cluster when the service became unavailable. */
  outage?: { readonly wasServing: boolean; readonly isLast: boolean };
  rollout?: string;
  /** Whether the service has passed a check since its switch. */
  hasPassed?: boolean;
}

/** What a rollout has done to the services. */
interface Trace extends ObservedRollout {
  /** When each service finished its change. */
  readonly switched: Map<Service, number>;
  firstChangeMs?: number;
  /** The first serving node that received the rollout's bad version. */
  victim?: { readonly service: Service; readonly atMs: number };
}

/**
 * Checks the engine's safety properties at every step, against ground truth rather than the
 * engine's reports.
 */
export class Monitor {
  /** What coordinators and reconciling nodes have announced. */
  readonly announcements: HistoryEntry[] = [];
  /**
   * When the network was last partitioned, or a member list was inaccurate. Without consensus, both
   * sides may act at such times.
   */
  splitMs = Number.NEGATIVE_INFINITY;
  /** The maintenance commands in progress that must not cause an outage, by their text. */
  readonly guardedCommands = new Map<string, { readonly agent: Agent; readonly sinceMs: number }>();
  /** The signals of the checks that the agent runs, as opposed to those of a change. */
  readonly scheduledChecks = new WeakSet<AbortSignal>();
  /** Called when a service has finished a rollout's step. */
  onSwitched: (service: Service) => void = () => {};
  /** Called when an app begins to apply a rollout's step. */
  onSwitching: (service: Service) => void = () => {};
  readonly #world: World;
  readonly #changes = new Map<Service, Change[]>();
  readonly #traces = new Map<string, Trace>();
  /** When each unsuccessful rollout finished. */
  readonly #abortedMs = new Map<string, number>();
  /** The rollout that last changed each service. */
  readonly #lastRollouts = new Map<string, Trace>();
  /** The version that each app was last asked to go back to, until it next goes forward. */
  readonly #returns = new WeakMap<Service, string | undefined>();
  /**
   * Files and secrets that were sent to a node whose app had no release, or was stopped. They may
   * be committed without any health check.
   */
  readonly #unchecked = new Set<string | undefined>();
  readonly #fetched = new WeakMap<Service, Set<string>>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Records the current state of the network. Must be called every few seconds. */
  noteNetwork(): void {
    if (this.#world.isSplit) this.splitMs = this.#world.clock.nowMs;
  }

  isAborted(rollout: string): boolean {
    return this.#abortedMs.has(rollout);
  }

  /** Whether a version is bad, and a health check could have kept it from being committed. */
  isHarmful(version: string | undefined): boolean {
    return isBad(version) && !this.#unchecked.has(version);
  }

  /** Called when a file is in place while its app doesn't run. */
  leftUnchecked(version: string | undefined): void {
    this.#unchecked.add(version);
  }

  storedSecrets(service: Service, version: string | undefined): void {
    this.#world.tell(`${service} stores the secrets ${version}`);
    // Secrets don't restart an app that is about to be stopped.
    if (service.installed.deploy === undefined || service.isStopped || shouldBeStopped(service))
      this.#unchecked.add(version);
  }

  hasFetched(service: Service, { id }: Pick<Spec, 'id'>): boolean {
    return this.#fetched.get(service)?.has(id) ?? false;
  }

  /** Whether an app has gone back since it last went forward. */
  hasReturned(service: Service): boolean {
    return this.#returns.has(service);
  }

  /** Whether a plugin has declared that it is changing a service. */
  isChanging(service: Service, plugin: PluginName): boolean {
    return this.#changeOf(service, plugin) !== undefined;
  }

  /** When it declared that, if it has. */
  changingSinceMs(service: Service, plugin: PluginName): number | undefined {
    return this.#changeOf(service, plugin)?.beganMs;
  }

  announced(machine: Machine, entry: HistoryEntry): void {
    const { id, action, result, resource, version, reason = '' } = entry;
    this.announcements.push(entry);
    const what = action === 'update' && entry.title !== undefined ? 'secrets' : action;
    this.#world.count(`${what} ${result}`, `${resource} ${version} on ${machine.name} ${reason}`);
    if (!isInEffect(result)) this.#abortedMs.set(id, this.#world.clock.nowMs);
    else if (this.isHarmful(version))
      this.#world.violate('a bad version is committed', `${version}`);
    if (isInEffect(result)) this.#checkSwitchedNodes(machine, entry);
  }

  /** A node that was already failing when the last one finished must not be reported as done. */
  #checkSwitchedNodes(coordinator: Machine, { id, resource }: HistoryEntry): void {
    const engine = coordinator.agent?.engines.get(pluginOf(resource));
    const { nodes = [] } = engine?.parts.coordinator.progress(id) ?? {};
    const done = new Set(nodes.flatMap(({ name, state }) => (state === 'done' ? name : [])));
    const switched = [...(this.#traces.get(id)?.switched ?? [])].filter(([{ machine }]) =>
      done.has(machine.name),
    );
    const lastMs = Math.max(...switched.map(([, atMs]) => atMs));
    // An app that is being stopped has no checks.
    for (const [service] of switched)
      if ((service.failingSinceMs ?? lastMs) < lastMs - cachedMs && !shouldBeStopped(service))
        this.#world.violate('a rollout succeeds over a failing node', `${service}`);
  }

  fetching(service: Service, { id, resource, version }: VersionSpec): void {
    this.#world.signers.check(service, pluginOf(resource), 'installs', version);
    this.#fetched.set(service, (this.#fetched.get(service) ?? new Set<string>()).add(id));
  }

  declared(service: Service, plugin: PluginName, isChanging: boolean): void {
    const trace = this.#traces.get(this.#changeOf(service, plugin)?.rollout ?? '');
    if (trace !== undefined && !isChanging) {
      trace.switched.set(service, this.#world.clock.nowMs);
      this.onSwitched(service);
    }
    if (plugin === 'files' && !isChanging && shouldBeStopped(service)) service.leaveFileUnchecked();
    const others = this.#changes.get(service)?.filter((each) => each.plugin !== plugin) ?? [];
    const isJudged = !service.machine.agent?.isStarted;
    const { wiretap, switches, clock } = this.#world;
    if (plugin === 'deploy' && !isChanging) switches.ended(service);
    const isOwn = wiretap.holderOf(service)?.isPreemptible ?? false;
    const change = { service, plugin, isOwn, beganMs: clock.nowMs, isJudged };
    if (isChanging && others.length > 0 && !isJudged)
      this.#world.violate('two plugins change a service at once', `${service}`);
    if (isChanging || others.length > 0)
      this.#changes.set(service, isChanging ? [...others, change] : others);
    else this.#changes.delete(service);
  }

  wentDown(machine: Machine): void {
    for (const service of machine.services.values()) this.#changes.delete(service);
  }

  /** Called just before a command drains a machine, or without one, before the drain ends. */
  maintenanceChanging(machine: Machine, command: string | undefined): void {
    const world = this.#world;
    const guarded = this.guardedCommands.get(command ?? '');
    world.tell(`${machine.name} ${command === undefined ? 'leaves' : 'enters'} maintenance`);
    for (const service of machine.services.values()) {
      // Without leases, as when a node learns of its maintenance late, the change is like a fault.
      // A guarded one is not, so it is no excuse for a rollout that takes the last serving node.
      if (guarded === undefined || guarded.agent !== guarded.agent.machine.agent) service.disturb();
      else if (service.isServing)
        this.#checkDrain('maintenance', service, guarded.sinceMs - blindMs);
    }
  }

  /** Called just before a node drains a service because it is behind. */
  standingBy(service: Service): void {
    if (service.isServing) this.#checkDrain('standby', service, this.#world.clock.nowMs - noticeMs);
  }

  #checkDrain(cause: 'maintenance' | 'standby', service: Service, sinceMs: number): void {
    const world = this.#world;
    world.count(`serving node drained for ${cause}`);
    // An app that is being stopped serves for a moment longer, but nobody has to keep it available.
    if (shouldBeStopped(service)) return;
    const all = world.machines.flatMap(({ services }) => services.get(service.name) ?? []);
    if (all.some(({ disturbedMs }) => disturbedMs >= sinceMs)) return;
    if (!all.some((other) => other !== service && other.isServing))
      world.violate(`${cause} takes the last serving node`, `${service}`);
  }

  /** Called when the service is drained or stopped. */
  takingOut(service: Service, plugin: PluginName): void {
    const change = this.#changeOf(service, plugin);
    if (change === undefined || change.outage !== undefined) return;
    const isLast = !this.#world.machines.some(
      (machine) => machine !== service.machine && machine.services.get(service.name)?.isServing,
    );
    change.outage = { wasServing: service.isServing, isLast };
  }

  passed(service: Service, plugin: PluginName): void {
    const change = this.#changeOf(service, plugin);
    if (change?.rollout !== undefined) change.hasPassed = true;
  }

  activating(service: Service, activation: Activation): void {
    const world = this.#world;
    const { plugin, spec, direction, way } = activation;
    const change = this.#changeOf(service, plugin);
    const verb = direction === 'back' ? 'returns to' : change?.isOwn ? 'reconciles to' : 'applies';
    const resource = resourceOf(plugin, service.name);
    world.tell(`${service.machine.name} ${verb} ${resource} ${spec?.version} (${way})`);
    if (plugin === 'files' && (service.installed.deploy === undefined || service.isStopped))
      this.#unchecked.add(spec?.version);
    if (way === 'in place') this.takingOut(service, plugin);
    if (change === undefined) world.violate('an undeclared change', `${service}`);
    // Only check the first switch of a change. Later switches are not decisions, since they just
    // roll back a failed step.
    else if (!change.isJudged) this.#judge(change, activation);
    if (plugin !== 'deploy') return;
    if (direction === 'back') this.#returns.set(service, spec?.version);
    else this.#returns.delete(service);
    world.switches.activating(service, activation);
    world.signers.activating(service, activation);
  }

  #judge(change: Change, activation: Activation): void {
    const world = this.#world;
    const { service, plugin, isOwn } = change;
    const { spec, direction } = activation;
    const order = isOwn ? undefined : world.wiretap.lastOrder(service, plugin);
    change.isJudged = true;
    this.noteNetwork();
    if (plugin === 'deploy') world.switches.began(service, order);
    const isInstalled = spec?.version === service.installed[plugin];
    const ordered = order?.rollout.spec;
    const isRestart = ordered?.type === 'restart' || restartsOwner(ordered);
    // If a rollback's spare instance never passed, the failed version is still the one that runs.
    if (isRestart && !isInstalled && spec?.version !== this.#returns.get(service))
      world.violate('a restart changes the version', `${spec?.version} on ${service}`);
    const isRefresh = isInstalled && service.secrets.applied !== service.secrets.stored;
    const isUpdate = direction === 'forward' && !isRestart && !isRefresh;
    const abortedMs = this.#abortedMs.get(spec?.id ?? '') ?? Number.POSITIVE_INFINITY;
    if (isUpdate && (isOwn ? 0 : minute) < change.beganMs - abortedMs)
      world.violate('a failed version returns', `${spec?.version} on ${service}`);
    if (isOwn) {
      world.count('reconciliation');
      this.#checkAvailability(change, service.machine, change.beganMs - blindMs, direction);
    } else if (order !== undefined) this.#checkStep(change, activation, order);
    else world.violate('a change that no coordinator has asked for', `${service}`);
  }

  #checkStep(change: Change, { spec, direction }: Activation, order: Order): void {
    const world = this.#world;
    const { service, plugin } = change;
    const rollout = order.rollout.spec;
    const trace = this.#traces.get(rollout.id) ?? { ...order.rollout, switched: new Map() };
    this.#traces.set(rollout.id, trace);
    change.rollout = rollout.id;
    if (direction === 'back') world.count('undo');
    else if (plugin === 'deploy') this.onSwitching(service);
    if (restartsOwner(rollout)) world.count('restart for secrets');
    const endsEmpty = spec === undefined;
    if (!rollout.plan.allowDowntime && !(plugin === 'deploy' && endsEmpty))
      this.#checkAvailability(
        change,
        order.rollout.coordinator,
        order.sentMs - blindMs,
        order.step === 'apply' ? 'forward' : 'back',
      );
    if (this.splitMs < trace.beganMs - minute) this.#checkBatch(change, rollout, trace);
    this.#checkExclusion(service.name, trace);
    const isBadStep = restartsOwner(rollout)
      ? this.isHarmful(service.secrets.stored)
      : isBad(versionOf(rollout));
    if (isBadStep && direction === 'forward' && rollout.plan.canary === 1)
      this.#checkCanary(change, trace, order.sentMs);
  }

  #checkAvailability(
    { service, plugin, outage }: Change,
    decider: Machine,
    sinceMs: number,
    direction: Activation['direction'],
  ): void {
    if (!outage?.wasServing || shouldBeStopped(service)) return;
    this.#world.count('serving node taken out');
    if (!outage.isLast) return;
    const all = this.#world.machines.flatMap(({ services }) => services.get(service.name) ?? []);
    if (all.some(({ disturbedMs }) => disturbedMs >= sinceMs)) return;
    if (plugin === 'deploy' && direction === 'forward' && service.couldOverlap)
      this.#world.violate('a slow balancer causes downtime', `${service}`);
    const others = all.filter((other) => other !== service && this.#isKnownServer(other, decider));
    if (others.length > 0) this.#world.violate('the last serving node is taken', `${service}`);
  }

  /**
   * Whether a server counts toward availability. An unreachable server counts if `tserf status` on
   * `node` lists it, and `node` knows that it has a release.
   */
  #isKnownServer({ name, machine, installed, isStopped }: Service, node: Machine): boolean {
    if (installed.deploy === undefined || isStopped) return false;
    if (machine.agent !== undefined && this.splitMs < this.#world.clock.nowMs - minute) return true;
    return node.agent?.inventory.listsRelease(name, machine.name) ?? false;
  }

  #checkBatch(
    { service, plugin }: Change,
    { id, plan, to }: RolloutSpec,
    { targets }: Trace,
  ): void {
    // Count every target that has granted its lease, even if it then restarts and misses the
    // admission.
    const leased = this.#world.wiretap
      .grantorsOf(id)
      .filter(
        (machine) =>
          machine.matches(to) &&
          machine.plugins.includes(plugin) &&
          machine.services.has(service.name),
      );
    const changing = [...this.#changes.values()].flat().filter(({ rollout }) => rollout === id);
    const out = changing.filter(({ hasPassed }) => !hasPassed);
    if (out.length < changing.length) this.#world.count('started while another is watched');
    // Reverting a node that is already down costs no capacity, so it needn't wait for a batch. It
    // does count against every step that is ordered after it.
    const repairs = out.filter((each) => this.#isRepair(each));
    const steps = out.filter((each) => !repairs.includes(each));
    const decidedMs = (each: Change) => this.#orderOf(each)?.decidedMs ?? 0;
    const lastMs = Math.max(...steps.map(decidedMs));
    const earlier = repairs.filter((each) => decidedMs(each) < lastMs);
    const largest = Math.max(steps.length + earlier.length, repairs.length);
    if (largest > batchSize(plan, new Set([...targets, ...leased]).size))
      this.#world.violate(
        'more than a batch is out',
        out.map(({ service }) => `${service}`).join(),
      );
  }

  /** Whether a change reverts a node that wasn't serving, as far as the coordinator could know. */
  #isRepair(change: Change): boolean {
    const order = this.#orderOf(change);
    if (order?.step !== 'revert') return false;
    return !change.outage?.wasServing || change.service.disturbedMs >= order.decidedMs - blindMs;
  }

  #orderOf({ service, plugin }: Change): Order | undefined {
    return this.#world.wiretap.lastOrder(service, plugin);
  }

  /**
   * Checks that rollouts don't overlap. If a rollout changes a service both before and after
   * another rollout does, the two have overlapped.
   */
  #checkExclusion(service: string, trace: Trace): void {
    const last = this.#lastRollouts.get(service);
    const isInterleaved = trace.firstChangeMs !== undefined && last !== trace;
    if (isInterleaved && last && this.splitMs < Math.min(trace.beganMs, last.beganMs) - minute)
      this.#world.violate('two rollouts change one service', service);
    trace.firstChangeMs ??= this.#world.clock.nowMs;
    this.#lastRollouts.set(service, trace);
  }

  #checkCanary({ service, outage }: Change, trace: Trace, decidedMs: number): void {
    if (!outage?.wasServing || service.disturbedMs >= decidedMs - blindMs) return;
    const { victim } = trace;
    trace.victim = { service, atMs: decidedMs };
    if (victim && Math.max(victim.service.disturbedMs, this.splitMs) < victim.atMs)
      this.#world.violate('a bad version gets past its canary', `${service}`);
  }

  #changeOf(service: Service, plugin: PluginName): Change | undefined {
    return this.#changes.get(service)?.find((change) => change.plugin === plugin);
  }
}

function restartsOwner(spec: RolloutSpec | undefined): boolean {
  return spec?.type === 'update' && spec.restartsOwner === true;
}
