import {
  afterChange,
  afterCheck,
  type CheckState,
  newService,
} from '../../../../agent/src/health/check-state.js';
import {
  type FreshCheck,
  isBehind,
  type LocalService,
  type ServiceReport,
  serviceReport,
} from '../../../../agent/src/health/service-report.js';
import type { ManagedService } from '../../../src/host/host.js';
import type { Agent } from './agent.js';
import type { PluginName } from './machine.js';
import type { Service } from './service.js';

const watch = { everyMs: 5_000, failures: 2, recoveries: 2 };
const freshMs = 1_000;

interface Entry {
  readonly service: Service;
  readonly declared: Map<PluginName, ManagedService>;
  /** Undefined while no plugin has a check. */
  state: CheckState | undefined;
  fresh: { readonly check: FreshCheck; readonly atMs: number } | undefined;
  isOut: boolean;
  returnedMs: number;
  /** Whether the pool has said that it uses the service since that last changed. */
  wasConfirmed: boolean;
}

/**
 * Tracks services the way an agent does, in virtual time. Decisions come from the agent's own pure
 * functions.
 */
export class AgentServices {
  readonly #agent: Agent;
  readonly #entries = new Map<string, Entry>();

  constructor(agent: Agent) {
    this.#agent = agent;
    for (const service of agent.machine.services.values())
      this.#entries.set(service.name, {
        service,
        declared: new Map(),
        state: undefined,
        fresh: undefined,
        isOut: false,
        returnedMs: Number.NEGATIVE_INFINITY,
        wasConfirmed: false,
      });
    this.#watch(agent.clock.between(0, watch.everyMs));
  }

  /** The services that plugins have added to the `drain` tag. */
  get drained(): string[] {
    return [...this.#entries].flatMap(([name, entry]) => (isDrained(entry) ? name : []));
  }

  /** Whether the `drain` or `down` tag takes the service out of rotation. */
  isOut(name: string): boolean {
    return this.#entries.get(name)?.isOut ?? false;
  }

  /** The services for the inventory. */
  list(): LocalService[] {
    return [...this.#entries].flatMap(([name, { declared }]): LocalService[] => {
      const isEmpty = [...declared.values()].some(({ condition }) => condition === 'empty');
      const { stop, isStopping, startedMs } = declared.get('deploy') ?? {};
      const facts = {
        isBehind: isBehind([...declared.values()]),
        ...(stop && { stop }),
        ...(isStopping && { isStopping }),
        ...(startedMs !== undefined && { startedMs }),
      };
      return declared.size === 0
        ? []
        : [{ name, condition: isEmpty ? 'empty' : 'ready', ...facts }];
    });
  }

  isExpected(name: string): boolean {
    return this.#entries.get(name)?.declared.get('deploy')?.isExpected ?? false;
  }

  isWatched(name: string): boolean {
    return this.#entries.get(name)?.state !== undefined;
  }

  declare(plugin: PluginName, services: readonly ManagedService[]): void {
    const { monitor } = this.#agent.machine.world;
    for (const [name, entry] of this.#entries) {
      const before = entry.declared.get(plugin);
      const declared = services.find((service) => service.name === name);
      if (declared === undefined) entry.declared.delete(plugin);
      else entry.declared.set(plugin, declared);
      if (declared?.port !== undefined) entry.service.pool?.publish(declared.port);
      if (before?.condition !== declared?.condition) {
        entry.fresh = undefined;
        if (before?.condition === 'changing' && conditionOf(entry) !== 'changing')
          entry.state &&= afterChange(entry.state);
        monitor.declared(entry.service, plugin, declared?.condition === 'changing');
      }
      if (declared?.condition === 'changing') entry.wasConfirmed = false;
      if (isOnStandby(declared) && !before?.isDrained && this.#agent.isStarted)
        monitor.standingBy(entry.service);
      // A node may decide to change just before it has to return.
      if (isOnStandby(before) && !declared?.isDrained && declared?.standing)
        entry.service.disturb();
      // The change has offered its version, although the `down` tag takes a few more checks to go,
      // or maintenance keeps the node drained.
      const isOffered = before?.isDrained && declared?.isDrained === false && !isOnStandby(before);
      const isHeldBack = entry.state?.isDown || (this.#isNodeDrained && !isDrained(entry));
      if (isOffered && isHeldBack && entry.service.isHealthy)
        this.#agent.machine.world.switches.gotTraffic(entry.service, entry.service.active);
      if (declared?.condition === 'changing' && declared.isDrained)
        monitor.takingOut(entry.service, plugin);
      const hasChecks = [...entry.declared.values()].some(({ checks }) => checks.length > 0);
      const first = this.#agent.isStarted ? { ...newService, wasBad: false } : newService;
      entry.state = hasChecks ? (entry.state ?? first) : undefined;
    }
    this.announce();
    this.#agent.inventory.changed();
  }

  /** Updates the tags. */
  announce(): void {
    for (const entry of this.#entries.values()) {
      const isOut = this.#isDrained(entry) || (entry.state?.isDown ?? false);
      const isReturning = entry.isOut && !isOut;
      entry.isOut = isOut;
      if (!isReturning) continue;
      entry.returnedMs = this.#agent.clock.nowMs;
      const { offered, machine } = entry.service;
      if (offered !== undefined) machine.world.switches.gotTraffic(entry.service, offered);
    }
  }

  known(name: string): ServiceReport | undefined {
    const entry = this.#entries.get(name);
    const condition = entry && conditionOf(entry);
    if (entry === undefined || condition === undefined) return undefined;
    const { state } = entry;
    const routing = this.#agent.machine.routing(name);
    entry.wasConfirmed ||= condition === 'ready' && routing.state === 'used';
    const pools = this.#agent.machine.pools ?? (entry.service.pool && ['proxy on lb']);
    const isWanted = Boolean(pools?.length) && routing.state !== 'excluded';
    return serviceReport({
      name,
      condition,
      health: state?.isFlapping ? 'flapping' : state?.isDown ? 'down' : 'up',
      reason: state?.reason,
      announcedDownBy: state?.isDown ? 'checks' : undefined,
      isAnnouncedDrained: this.#isDrained(entry),
      isDrainedByAgent: this.#isNodeDrained,
      declarations: [...entry.declared.values()],
      sinceReturnMs: this.#agent.clock.nowMs - entry.returnedMs,
      fresh: this.#recent(entry) ?? { status: 'none' },
      pools,
      routing: {
        ...routing,
        lacksConfirmation: isWanted && !entry.wasConfirmed,
        forMs: this.#agent.clock.nowMs - entry.returnedMs,
        sinceReturnMs: this.#agent.clock.nowMs - entry.returnedMs,
      },
    });
  }

  probe(name: string): ServiceReport | undefined {
    const entry = this.#entries.get(name);
    if (entry?.state && conditionOf(entry) === 'ready' && this.#recent(entry) === undefined) {
      const last = entry.fresh?.check;
      const consecutiveFailures = 1 + (last?.status === 'failed' ? last.consecutiveFailures : 0);
      const check: FreshCheck = entry.service.isHealthy
        ? { status: 'passed' }
        : { status: 'failed', problem: 'connection refused', consecutiveFailures };
      entry.fresh = { check, atMs: this.#agent.clock.nowMs };
      if (entry.state.isDown) this.#check(entry);
    }
    return this.known(name);
  }

  forgetPass(name: string): void {
    const entry = this.#entries.get(name);
    if (entry?.fresh?.check.status === 'passed') entry.fresh = undefined;
  }

  #isDrained(entry: Entry): boolean {
    return this.#isNodeDrained || isDrained(entry);
  }

  get #isNodeDrained(): boolean {
    const { machine, maintenance } = this.#agent;
    return machine.isDrained || (maintenance?.isDrained ?? false);
  }

  #recent({ fresh }: Entry): FreshCheck | undefined {
    return fresh && this.#agent.clock.nowMs - fresh.atMs < freshMs ? fresh.check : undefined;
  }

  #watch(ms: number): void {
    const agent = this.#agent;
    agent.clock.after(ms, () => {
      if (agent.machine.agent !== agent) return;
      for (const entry of this.#entries.values())
        if (conditionOf(entry) !== 'changing') this.#check(entry);
      this.#watch(watch.everyMs);
    });
  }

  #check(entry: Entry): void {
    const { state, service } = entry;
    if (state === undefined) return;
    const result = service.isHealthy ? {} : { problem: 'connection refused' };
    entry.state = afterCheck(state, result, watch);
    if (state.isDown && !entry.state.isDown) service.disturb();
    this.announce();
  }
}

function isOnStandby(declared: ManagedService | undefined): boolean {
  return declared?.condition === 'ready' && declared.isDrained && isBehind([declared]);
}

function isDrained({ declared }: Entry): boolean {
  return [...declared.values()].some((service) => service.isDrained);
}

function conditionOf({ declared }: Entry): ManagedService['condition'] | undefined {
  const conditions = [...declared.values()].map(({ condition }) => condition);
  return (['changing', 'empty', 'ready'] as const).find((each) => conditions.includes(each));
}
