import type { Routing } from '@tserf/agent/experimental';
import type { AuditEntry } from '@tserf/signing';
import type { SharedEntry } from '../../../../agent/src/status/inventory/protocol.js';
import type { Engine } from '../../../src/engine/engine.js';
import type { Member } from '../../../src/host/host.js';
import { Agent } from './agent.js';
import { epochMs, second } from './clock.js';
import { Service } from './service.js';
import type { World } from './world.js';

export const pluginNames = ['deploy', 'files'] as const;

export type PluginName = (typeof pluginNames)[number];

export interface MachineOptions {
  readonly name: string;
  readonly tags: Member['tags'];
  readonly services: readonly string[];
  readonly plugins: readonly PluginName[];
  readonly isEphemeral?: boolean;
}

/** The state that survives a crash. */
class Disk {
  isFull = false;
  /** How many more records fit into the reserved space. */
  reservedWrites = 0;
  /** If set, the disk may be missing state that the agent has in memory. */
  wasFull = false;
  readonly state = { deploy: new Map<string, string>(), files: new Map<string, string>() };
  /** When each version arrived. */
  readonly content = new Map<string, number>();
  /** The files with which commands have announced that they restart the agent. */
  readonly restartMarkers = new Set<string>();
  readonly usedCommands = new Set<string>();
  readonly audit: AuditEntry[] = [];
  records: string | undefined;
  inventory: { readonly savedMs: number; readonly entries: readonly SharedEntry[] } | undefined;
}

/** A server with its disk, its services, and its own view of the cluster. */
export class Machine {
  readonly world: World;
  readonly name: string;
  readonly plugins: readonly PluginName[];
  readonly isEphemeral: boolean;
  readonly services = new Map<string, Service>();
  tags: Member['tags'];
  /** The tags that its agent has last set, such as `drain`. The other members see them at once. */
  routingTags: Member['tags'] = {};
  disk = new Disk();
  /** Undefined while it is down. */
  agent: Agent | undefined;
  /** Whether its agent stopped gracefully. */
  hasLeft = false;
  /** Whether it is gone for good, and never starts again. */
  isTerminated = false;
  hasPower = true;
  /** Which side of a partition it is on. */
  side = 0;
  /** Machines whose gossip still reaches this machine, but whose queries and replies do not. */
  readonly isDeafTo = new Set<Machine>();
  /** The members that it does not consider alive. */
  readonly missing = new Map<Machine, 'failed' | 'left' | 'unknown'>();
  /** Limits its member list, which makes very large clusters cheap to simulate. */
  knowsOnly: readonly Machine[] | undefined;
  clockErrorMs = 0;
  /** If set, it refuses all specs with this reason. */
  refusal: string | undefined;
  /** The services that were dropped from the configuration. */
  readonly #dropped = new Map<string, Service>();
  #isDrained = false;
  /** What the load balancers say about the machine's services. */
  routing = (service: string): Routing =>
    this.services.get(service)?.pool?.routing() ?? {
      state: 'unknown',
      isIdle: false,
      isUnused: false,
    };
  pools: string[] | undefined;

  constructor(
    world: World,
    { name, tags, services, plugins, isEphemeral = false }: MachineOptions,
  ) {
    this.world = world;
    this.name = name;
    this.tags = tags;
    this.plugins = plugins;
    this.isEphemeral = isEphemeral;
    for (const service of services) this.services.set(service, new Service(this, service));
  }

  /** Whether an operator has set `drain=true`. */
  get isDrained(): boolean {
    return this.#isDrained;
  }

  set isDrained(isDrained: boolean) {
    if (this.#isDrained !== isDrained) this.#disturb();
    this.#isDrained = isDrained;
    this.agent?.services.announce();
  }

  get isHeardByBalancer(): boolean {
    return this.side === (this.world.balancer ?? this).side;
  }

  service(name = 'shop'): Service {
    const service = this.services.get(name);
    if (service === undefined) throw new Error(`${this.name} does not run ${name}`);
    return service;
  }

  /** The rollouts of apps that this machine has recorded, oldest first. */
  history() {
    const { history } = this.engine().parts;
    return history.withIds(history.idsOf('rollouts', 0));
  }

  engine(plugin: PluginName = 'deploy'): Engine {
    const engine = this.agent?.engines.get(plugin);
    if (engine === undefined) throw new Error(`${plugin} is not running on ${this.name}`);
    return engine;
  }

  clockMs(): number {
    return Math.floor(epochMs + this.world.clock.nowMs + this.clockErrorMs);
  }

  /** Whether its tags match a selector. In the simulation, patterns are plain strings. */
  matches(to: Member['tags']): boolean {
    return Object.entries(to).every(
      ([key, word]) => (key === 'name' ? this.name : this.tags[key]) === word,
    );
  }

  as(status: Member['status']): Member {
    return { name: this.name, tags: { ...this.tags, ...this.routingTags }, status };
  }

  members(): Member[] {
    return (this.knowsOnly ?? this.world.machines).flatMap(({ name }) => this.member(name) ?? []);
  }

  member(name: string): Member | undefined {
    const other = this.world.machine(name);
    const status = this.missing.get(other) ?? 'alive';
    return status === 'unknown' ? undefined : other.as(status);
  }

  /** Whether gossip flows between the two machines. */
  reaches(other: Machine): boolean {
    return this.agent !== undefined && other.agent !== undefined && this.side === other.side;
  }

  /**
   * Whether it died before anyone had saved its inventory entry. Nobody can then know that it was
   * ephemeral, or what it ran, so it rightly counts as a failed member.
   */
  get hasDiedUnknown(): boolean {
    const knowsIt = ({ agent }: Machine) => agent?.inventory.hasEntry(this.name);
    return this.isTerminated && !this.world.remaining.some(knowsIt);
  }

  canAsk(other: Machine): boolean {
    const isDeaf = this.isDeafTo.has(other) || other.isDeafTo.has(this);
    return this.reaches(other) && !this.missing.has(other) && !isDeaf;
  }

  /** Fills the disk, including the reserved space. */
  exhaustDisk(): void {
    this.disk.isFull = true;
    this.disk.reservedWrites = 0;
  }

  /** Starts the agent for the first time, in a cluster whose members know each other. */
  boot(): void {
    this.agent = new Agent(this);
    void this.agent.start();
  }

  /**
   * Restarts the agent. It considers the members in its snapshot failed until it hears from them.
   */
  start(): void {
    if (this.agent !== undefined || this.isTerminated) return;
    for (const other of this.world.machines)
      if (other !== this && !this.missing.has(other)) this.missing.set(other, 'failed');
    this.hasLeft = false;
    if (!this.hasPower) for (const service of this.services.values()) service.reboot(2 * second);
    this.hasPower = true;
    this.#disturb();
    this.boot();
    this.world.gossip();
  }

  /** Kills the agent. If `ms` is given, it restarts after that delay. */
  crash(ms?: number): void {
    this.agent?.kill();
    this.#goDown(ms);
  }

  /** Like `crash`, but the services stop too, and start again with the agent. */
  cutPower(ms?: number): void {
    this.hasPower = false;
    this.crash(ms);
  }

  /** Like `shutDown`. Without `ms`, the node is not expected back, as after `tserf leave`. */
  leave(ms?: number): void {
    if (ms === undefined) this.agent?.inventory.remove(this.name);
    this.shutDown(ms);
  }

  /** Like `crash`, but the agent stops its plugins and leaves the cluster. */
  shutDown(ms?: number): void {
    const { agent } = this;
    if (agent === undefined) return;
    agent.inventory.shuttingDown();
    this.hasLeft = true;
    this.#goDown(ms);
    agent.stop();
  }

  /** Makes the plugins read their configuration again, like `tserf reload`. */
  reload(): void {
    if (this.agent?.isStarted)
      for (const engine of this.agent.engines.values()) void engine.configured();
  }

  /** Restarts the agent with another list of services. Those that it drops stay on its disk. */
  reconfigure(services: readonly string[]): void {
    this.shutDown(1_000);
    for (const [name, service] of this.services) {
      if (services.includes(name)) continue;
      this.services.delete(name);
      this.#dropped.set(name, service);
      for (const other of this.world.machines) other.services.get(name)?.disturb();
    }
    for (const name of services)
      if (!this.services.has(name))
        this.services.set(name, this.#dropped.get(name) ?? new Service(this, name));
    for (const name of this.#dropped.keys()) this.services.get(name)?.pool?.followSoon();
  }

  /** Replaces the machine with an empty one of the same name, which starts after `ms`. */
  recreate(ms: number): void {
    this.crash(ms);
    this.disk = new Disk();
    this.#dropped.clear();
    for (const name of this.services.keys()) this.services.set(name, new Service(this, name));
    for (const other of this.world.machines) if (other !== this) this.missing.set(other, 'unknown');
    this.#disturb();
  }

  #goDown(ms: number | undefined): void {
    if (this.agent === undefined) return;
    if (ms !== undefined) this.world.clock.after(ms, () => this.start());
    this.agent = undefined;
    this.#disturb();
    this.world.monitor.wentDown(this);
    this.world.gossip();
  }

  #disturb(): void {
    for (const service of this.services.values()) service.disturb();
  }
}
