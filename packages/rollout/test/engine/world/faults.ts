import { leaseTtlMs } from '@tserf/agent/experimental';
import { type Envelope, specIdOf } from '../../../src/protocol/envelope.js';
import { RolloutKey } from '../../../src/protocol/rollout-key.js';
import { minute, second } from './clock.js';
import type { Machine } from './machine.js';
import type { Query } from './network.js';
import type { Service } from './service.js';
import type { World } from './world.js';

interface Fault {
  /** The mean time between occurrences. */
  readonly everyMs: number;
  /** Injects the fault. A fault that persists passes its cleanup function to `later`. */
  inject(machine: Machine, later: (end: () => void) => void): void;
}

/**
 * Injects random faults into a world until `heal` is called. Each seed disables some kinds of
 * fault, so that the remaining kinds get a chance to interact.
 */
export class Faults {
  /** Called before a machine loses unsaved data or its disk. */
  onDataLoss: (machine: Machine) => void = () => {};
  readonly #world: World;
  readonly #recorded: Query[] = [];
  readonly #endings = new Set<() => void>();
  #isHealed = false;

  constructor(world: World) {
    const { clock, network } = world;
    this.#world = world;
    network.loss = clock.pick([0, 0.01, 0.05]);
    network.drops = (query) => {
      const isRoutine = [
        'digest',
        'poll',
        'renew',
        'survey',
        'sync',
        'announce',
        'compare',
      ].includes(query.name);
      if (!isRoutine || clock.chance(0.02)) this.#recorded.push(query);
      return false;
    };
    for (const [name, fault] of Object.entries(this.#catalog()))
      if (clock.chance(0.7)) this.#repeat(name, fault);
    if (clock.chance(0.7)) world.monitor.onSwitched = (service) => this.#failLate(service);
    if (clock.chance(0.7)) world.monitor.onSwitching = (service) => this.#disturbSwitch(service);
  }

  /** Clears all faults, and starts the machines that are down. */
  heal(): void {
    this.#isHealed = true;
    for (const end of this.#endings) end();
    for (const machine of this.#world.machines) {
      for (const service of machine.services.values()) service.sicken(undefined);
      machine.start();
    }
  }

  /** Cuts a machine off, for long enough that the others can roll out without them. */
  cutOff(machine: Machine): void {
    const world = this.#world;
    const { clock } = world;
    world.partition([machine]);
    world.tell(`cut off: ${machine.name}`);
    const ms = clock.between(60, 180) * second;
    this.#endAfter(ms, `partition ${machine.name}`, () => world.partition([]));
  }

  #repeat(name: string, fault: Fault): void {
    const world = this.#world;
    const { clock } = world;
    clock.after(clock.between(0, 2 * fault.everyMs), () => {
      if (this.#isHealed) return;
      const machine = clock.pick(world.remaining);
      world.count(`fault: ${name}`, machine.name);
      fault.inject(machine, (undo) =>
        this.#endAfter(this.#durationMs(), `${name} ${machine.name}`, undo),
      );
      this.#repeat(name, fault);
    });
  }

  #endAfter(ms: number, what: string, undo: () => void): void {
    const end = () => {
      if (!this.#endings.delete(end)) return;
      this.#world.tell(`the end of: ${what}`);
      undo();
    };
    this.#endings.add(end);
    this.#world.clock.after(ms, end);
  }

  /** Aims faults at the few seconds of a switch, which the others rarely hit. */
  #disturbSwitch(service: Service): void {
    const world = this.#world;
    const { clock } = world;
    if (clock.chance(0.25))
      clock.after(clock.between(0, 5) * second, () => this.#takeAway(service.machine));
    else if (clock.chance(0.35))
      clock.after(clock.between(3, 8) * second, () => {
        if (this.#isHealed || !service.isWorkerStopping) return;
        world.count('fault: failure while a worker stops', `${service}`);
        service.sicken('until restarted');
      });
  }

  /** The outage is short, or ends around the time when the lease does, or when the node gives up. */
  #takeAway(machine: Machine): void {
    if (this.#isHealed) return;
    const world = this.#world;
    const { clock } = world;
    const aroundMs = clock.pick([9 * second, leaseTtlMs, leaseTtlMs, leaseTtlMs + 20 * second]);
    const ms = aroundMs + clock.between(-8, 4) * second;
    const kind = clock.pick(['partition', 'crash', 'cutPower'] as const);
    world.count('fault: outage during a switch', `${kind} ${machine.name} ${Math.round(ms)} ms`);
    if (kind === 'partition') {
      world.partition([machine]);
      this.#endAfter(ms, `outage ${machine.name}`, () => world.partition([]));
    } else this.#stop(machine, kind, ms);
  }

  #stop(machine: Machine, how: 'crash' | 'cutPower' | 'leave', ms: number): void {
    if (machine.disk.wasFull) this.onDataLoss(machine);
    machine[how](ms);
  }

  /** Lets some services fail soon after they have passed their step. */
  #failLate(service: Service): void {
    const { clock } = this.#world;
    if (!clock.chance(0.1)) return;
    clock.after(clock.between(0, 10) * second, () => {
      const { name, machine } = service;
      if (this.#isHealed || !machine.agent?.services.isWatched(name)) return;
      this.#world.count('fault: late failure', `${name} on ${machine.name}`);
      service.sicken('until restarted');
    });
  }

  #durationMs(): number {
    const { clock } = this.#world;
    return (clock.chance(0.4) ? clock.between(1, 10) : clock.between(10, 180)) * second;
  }

  #catalog(): Record<string, Fault> {
    const world = this.#world;
    const { clock, machines } = world;
    return {
      crash: {
        everyMs: 2 * minute,
        inject: (machine) => this.#stop(machine, 'crash', this.#durationMs()),
      },
      restart: {
        everyMs: 4 * minute,
        inject: (machine) => this.#stop(machine, 'leave', clock.between(1, 15) * second),
      },
      'power cut': {
        everyMs: 20 * minute,
        inject: () => {
          for (const machine of machines)
            this.#stop(machine, 'cutPower', clock.between(10, 50) * second);
        },
      },
      'recreated machine': {
        everyMs: 4 * minute,
        inject: (machine) => {
          this.onDataLoss(machine);
          machine.recreate(clock.chance(0.7) ? clock.between(0.5, 4) * second : minute);
        },
      },
      partition: {
        everyMs: 5 * minute,
        inject(_, later) {
          world.partition(machines.filter(() => clock.chance(0.4)));
          world.tell(`cut off: ${machines.flatMap(({ name, side }) => (side ? name : []))}`);
          later(() => world.partition([]));
        },
      },
      'blocked port': {
        everyMs: 5 * minute,
        inject(machine, later) {
          for (const other of clock.chance(0.5) ? machines : [clock.pick(machines)])
            if (other !== machine) machine.isDeafTo.add(other);
          later(() => machine.isDeafTo.clear());
        },
      },
      'full disk': {
        everyMs: 6 * minute,
        inject({ disk }, later) {
          disk.isFull = true;
          disk.wasFull = true;
          if (clock.chance(0.5)) disk.reservedWrites = 0;
          later(() => {
            disk.isFull = false;
          });
        },
      },
      'unhealthy service': {
        everyMs: 1.5 * minute,
        inject({ services, agent }, later) {
          const watched = [...services.values()].filter(({ name }) =>
            agent?.services.isWatched(name),
          );
          if (watched.length === 0) return;
          const service = clock.pick(watched);
          const isLasting = clock.chance(0.6);
          service.sicken(isLasting ? 'lasting' : 'until restarted');
          world.tell(`${service.name} is sick${isLasting ? '' : ' until restarted'}`);
          if (isLasting) later(() => service.sicken(undefined));
        },
      },
      'drained node': {
        everyMs: 3 * minute,
        inject(machine, later) {
          machine.isDrained = true;
          later(() => {
            machine.isDrained = false;
          });
        },
      },
      'troubled pool': {
        everyMs: minute,
        inject(machine, later) {
          const { services, disk } = machine;
          const pools = [...services.values()].flatMap(({ pool }) => pool ?? []);
          for (const pool of pools) pool.become(clock.pick(['silent', 'stuck'] as const));
          later(() => {
            // If the machine has been recreated, these pools' processes no longer exist.
            if (machine.disk !== disk) return;
            for (const pool of pools) pool.become('following');
          });
        },
      },
      'changed tags': {
        everyMs: 5 * minute,
        inject(machine) {
          if ('zone' in machine.tags)
            machine.tags = { ...machine.tags, zone: clock.pick(['a', 'b']) };
        },
      },
      reload: { everyMs: 3 * minute, inject: (machine) => machine.reload() },
      'changed settings': {
        everyMs: 2 * minute,
        inject(machine) {
          const settings = clock.pick(['initial', 'tuned', 'verbose']);
          for (const each of clock.chance(0.5) ? machines : [machine]) {
            for (const service of each.services.values()) service.settings = settings;
            each.reload();
          }
        },
      },
      'refusing node': {
        everyMs: 5 * minute,
        inject(machine, later) {
          machine.refusal = 'it is misconfigured';
          later(() => {
            machine.refusal = undefined;
            machine.reload();
          });
        },
      },
      replay: { everyMs: 5 * second, inject: () => this.#replay() },
      'forged commit': { everyMs: 30 * second, inject: (machine) => this.#forgeCommit(machine) },
    };
  }

  #replay(): void {
    const { clock, network } = this.#world;
    const recorded = clock.chance(0.5) ? this.#recorded : this.#recorded.slice(-30);
    if (recorded.length > 0) void network.deliver(clock.pick(recorded));
  }

  /** A member without the rollout's key claims that a failed rollout has succeeded. */
  #forgeCommit(to: Machine): void {
    const { clock, network, monitor } = this.#world;
    const envelopeOf = ({ input }: Query) => input['envelope'] as Envelope;
    const failed = this.#recorded.filter(
      (query) => query.name === 'admit' && monitor.isAborted(specIdOf(envelopeOf(query).spec)),
    );
    if (failed.length === 0) return;
    const query = clock.pick(failed);
    const envelope = envelopeOf(query);
    const ownKey = new RolloutKey(clock.bytes(32).toString('base64url'));
    const forged = ownKey.prove(specIdOf(envelope.spec), { type: 'commit' });
    const commit = clock.pick([undefined, query.input['proof'], forged]);
    void network.deliver({
      ...query,
      to,
      name: 'commit',
      input: { envelope: { ...envelope, commit } },
    });
  }
}
