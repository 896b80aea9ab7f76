import type { Command } from './commands.js';
import type { Machine } from './machine.js';
import type { Service } from './service.js';
import type { World } from './world.js';

/** The time for a node to act on a stop that it has just stored. */
const reactionMs = 500;

/** Checks that a stopped app stays stopped, by the commands that have reached each node. */
export class StopMonitor {
  readonly #world: World;
  /** When each command arrived, by disk. What could not be written is kept by agent. */
  readonly #stored = new WeakMap<object, Map<Command, number>>();
  /** The last rollout of each app that its node has admitted. */
  readonly #admitted = new WeakMap<Service, Command>();
  /** A version passes on the starts that its coordinator knew, since it takes their place. */
  readonly #passedOn = new Map<Command, Command[]>();

  constructor(world: World) {
    this.#world = world;
  }

  issued(command: Command, coordinator: Machine): void {
    if (command.version === undefined) return;
    const starts = this.#known(coordinator, command.resource).filter(({ starts }) => starts);
    this.#passedOn.set(command, starts);
  }

  /** Called with a node's specs, when its agent begins to write them, and once its disk has them. */
  storing({ name, agent }: Machine, holder: object, text: string): void {
    const { commands, clock } = this.#world;
    const stored = this.#stored.get(holder) ?? new Map<Command, number>();
    this.#stored.set(holder, stored);
    for (const command of commands.all) {
      if (stored.has(command) || !text.includes(command.rolloutKey)) continue;
      stored.set(command, clock.nowMs);
      const { type, resource, id } = command;
      if (holder !== agent)
        this.#world.tell(`${name} stores ${type} ${resource} (${id.slice(0, 6)})`);
    }
  }

  admitted(service: Service, rollout: string): void {
    const command = this.#world.commands.find(rollout);
    if (command?.resource === service.name) this.#admitted.set(service, command);
  }

  /** Called when a node migrates for an app, or starts any of its processes. */
  check(service: Service, verb: 'migrates' | 'starts'): void {
    const world = this.#world;
    const { machine, name } = service;
    const admitted = this.#admitted.get(service);
    const reached = [...this.#known(machine, name), ...(admitted ? this.#carriedBy(admitted) : [])];
    for (const [stop, storedMs] of this.#stored.get(machine.disk) ?? []) {
      if (stop.type !== 'stop' || stop.resource !== name) continue;
      if (reached.some((each) => each.starts && !isBefore(each, stop)))
        world.count(`a node ${verb} after a stop has ended`);
      else if (world.clock.nowMs - storedMs > reactionMs)
        world.violate(`a node ${verb} despite a stop`, `${service}`);
    }
  }

  /**
   * What the last stop or start asks for, among those that have survived on any node. Undefined if the
   * signers' clocks leave open which is the last.
   */
  wanted(app: string): 'stopped' | 'running' | undefined {
    const all = this.#world.remaining
      .flatMap((machine) => this.#known(machine, app))
      .filter(({ type, starts }) => starts || type === 'stop');
    const last = all.filter((one) => !all.some((other) => isBefore(one, other)));
    if (last.every(({ starts }) => starts)) return 'running';
    return last.some(({ starts }) => starts) ? undefined : 'stopped';
  }

  #known({ disk, agent }: Machine, app: string): Command[] {
    const stored = [disk, agent ?? {}].flatMap((each) => [
      ...(this.#stored.get(each)?.keys() ?? []),
    ]);
    const own = stored.filter(({ resource }) => resource === app);
    return [...new Set(own.flatMap((command) => this.#carriedBy(command)))];
  }

  #carriedBy(command: Command): Command[] {
    return [command, ...(this.#passedOn.get(command) ?? [])];
  }
}

/** Commands that know nothing of each other go by their signers' clocks, which may be wrong. */
function isBefore(one: Command, other: Command): boolean {
  return one.issuedMs < other.issuedMs && one.atMs < other.atMs;
}
