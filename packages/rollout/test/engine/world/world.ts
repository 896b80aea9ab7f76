import type { Operators } from '@tserf/signing';
import { Clock, minute, second } from './clock.js';
import { Commands } from './commands.js';
import { Database } from './database.js';
import { Knowledge } from './knowledge.js';
import { Machine, type MachineOptions } from './machine.js';
import { Monitor } from './monitor.js';
import { Network } from './network.js';
import { StopMonitor } from './stop-monitor.js';
import { SwitchMonitor } from './switch-monitor.js';
import { trust } from './trust.js';
import { TrustMonitor } from './trust-monitor.js';
import { Wiretap } from './wiretap.js';

export interface WorldOptions {
  readonly seed?: number;
  readonly machines: readonly MachineOptions[];
  /** Whether commands need a signature. Default: true. */
  readonly isSigned?: boolean;
  /** Replaces the verifier of all nodes. */
  readonly operators?: Operators;
  /** Services whose changes do not drain first. */
  readonly undrained?: readonly string[];
  /** Services whose versions can overlap, behind a pool that follows their ports. */
  readonly overlapping?: readonly string[];
  /**
   * The machine next to the load balancer, which doesn't hear the other side of a partition.
   * Default: each server has its own.
   */
  readonly balancer?: string | undefined;
  /** How long the worker of an app takes to stop. Default: 0.3 s. */
  readonly workerStopMs?: number | undefined;
  /** How long it takes to verify an app. Default: apps cannot be verified. */
  readonly verifyMs?: number;
  /** How long a migration takes. Default: apps have none. */
  readonly migrateMs?: number | undefined;
  /** Called with each line of the trace. */
  readonly tell?: ((line: string) => void) | undefined;
}

/**
 * A cluster of real engines in virtual time. A monitor continuously checks the invariants in
 * docs/internals/protocol/rollouts.md.
 */
export class World {
  readonly clock: Clock;
  readonly network = new Network(this);
  readonly monitor = new Monitor(this);
  readonly wiretap = new Wiretap();
  readonly switches = new SwitchMonitor(this);
  readonly commands = new Commands(this);
  readonly knowledge = new Knowledge(this);
  readonly stops = new StopMonitor(this);
  readonly signers = new TrustMonitor(this);
  readonly database = new Database(this);
  readonly machines: Machine[];
  readonly isSigned: boolean;
  readonly operators: Operators | undefined;
  /** Counts by kind of event. */
  readonly counts = new Map<string, number>();
  /** The violated invariants, with the first occurrence of each. */
  readonly violations = new Map<string, string>();
  /** Skips the search for a holder, to speed up very large clusters. */
  isContentEverywhere = false;
  /** The operators file of all nodes. */
  trust = trust;
  readonly #options: WorldOptions;
  readonly #byName: Map<string, Machine>;

  constructor(options: WorldOptions) {
    this.#options = options;
    this.clock = new Clock(options.seed ?? 1);
    this.isSigned = options.isSigned ?? true;
    this.operators = options.operators;
    this.machines = options.machines.map((machine) => new Machine(this, machine));
    this.#byName = new Map(this.machines.map((machine) => [machine.name, machine]));
    for (const machine of this.machines) machine.boot();
  }

  /** Starts a new machine, which joins the cluster. */
  add(options: MachineOptions): Machine {
    const machine = new Machine(this, options);
    for (const other of this.machines) {
      other.missing.set(machine, 'unknown');
      machine.missing.set(other, 'unknown');
    }
    this.machines.push(machine);
    this.#byName.set(machine.name, machine);
    machine.start();
    return machine;
  }

  /** Drops a machine that is down from all member lists, as the reconnect timeout does. */
  reap(machine: Machine): void {
    for (const other of this.machines) if (other !== machine) other.missing.set(machine, 'unknown');
  }

  machine(name: string): Machine {
    const machine = this.#byName.get(name);
    if (machine === undefined) throw new Error(`there is no machine ${name}`);
    return machine;
  }

  /** The machines that are running or will be back. */
  get remaining(): Machine[] {
    return this.machines.filter(({ isTerminated }) => !isTerminated);
  }

  /** Whether any two running agents cannot reach each other, or believe that they cannot. */
  get isSplit(): boolean {
    const running = this.machines.filter(({ agent }) => agent !== undefined);
    const isImpaired = ({ side, isDeafTo, missing }: Machine) =>
      side !== running[0]?.side ||
      isDeafTo.size > 0 ||
      [...missing.keys()].some(({ agent }) => agent);
    return running.some(isImpaired);
  }

  get balancer(): Machine | undefined {
    return this.#byName.get(this.#options.balancer ?? '');
  }

  get workerStopMs(): number {
    return this.#options.workerStopMs ?? 300;
  }

  get verifyMs(): number | undefined {
    return this.#options.verifyMs;
  }

  get migrateMs(): number | undefined {
    return this.#options.migrateMs;
  }

  canOverlap(service: string): boolean {
    return this.#options.overlapping?.includes(service) ?? false;
  }

  drainMsOf(service: string): number | undefined {
    return this.#options.undrained?.includes(service) ? undefined : second;
  }

  /** Advances time until `condition` holds. Rejects if that takes longer than `limitMs`. */
  async until(condition: () => unknown, limitMs = 10 * minute): Promise<void> {
    await this.clock.run(limitMs, condition);
    if (!condition()) throw new Error(`still false after ${limitMs / second} s: ${condition}`);
  }

  /** Advances time until `work` has settled, and returns its result. */
  async finish<Result>(work: Promise<Result>, limitMs = 10 * minute): Promise<Result> {
    let isSettled = false;
    const settle = () => {
      isSettled = true;
    };
    work.then(settle, settle);
    await this.until(() => isSettled, limitMs);
    return work;
  }

  /** Partitions these machines from the others. An empty list heals the partition. */
  partition(cutOff: readonly Machine[]): void {
    for (const machine of this.machines) machine.side = Number(cutOff.includes(machine));
    for (const { services } of this.machines)
      for (const { pool } of services.values()) pool?.followSoon();
    this.gossip();
  }

  /** Lets the member lists catch up with reality, each after its own delay. */
  gossip(): void {
    const { clock } = this;
    for (const one of this.machines)
      for (const other of this.machines) {
        const isAlive = one.reaches(other);
        const isOutdated = () => one.agent && one.missing.has(other) === isAlive;
        if (one === other || !isOutdated()) continue;
        const hasLeft = other.hasLeft && one.side === other.side;
        const ms = isAlive || hasLeft ? clock.between(100, 2_000) : clock.between(5_000, 20_000);
        clock.after(ms, () => {
          if (!isOutdated() || one.reaches(other) !== isAlive) return;
          one.agent?.inventory.changed();
          if (!isAlive) return void one.missing.set(other, hasLeft ? 'left' : 'failed');
          one.missing.delete(other);
          one.agent?.maintenance?.running.membersJoined([other.name]);
          one.agent?.inventory.changed([other.name]);
          for (const engine of one.agent?.engines.values() ?? [])
            engine.membersChanged([other.name]);
        });
      }
  }

  count(what: string, detail = ''): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
    this.tell(`${what} ${detail}`);
  }

  violate(invariant: string, detail: string): void {
    const atSeconds = (this.clock.nowMs / second).toFixed(1);
    if (!this.violations.has(invariant))
      this.violations.set(invariant, `${detail} at ${atSeconds} s`);
    this.tell(`VIOLATION ${invariant}: ${detail}`);
  }

  tell(line: string): void {
    this.#options.tell?.(`${(this.clock.nowMs / second).toFixed(1).padStart(8)} ${line}`);
  }
}
