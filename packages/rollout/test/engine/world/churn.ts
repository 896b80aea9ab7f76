import { minute, second } from './clock.js';
import { type Machine, pluginNames } from './machine.js';
import type { World } from './world.js';

/** Changes who runs the services. Everything that it starts is over within seven minutes. */
export class Churn {
  readonly #world: World;
  readonly #onDataLoss: (machine: Machine) => void;

  /** @param onDataLoss Called before a machine loses unsaved data or its disk. */
  constructor(world: World, onDataLoss: (machine: Machine) => void) {
    this.#world = world;
    this.#onDataLoss = onDataLoss;
  }

  /** Starts ephemeral nodes, which soon disappear. Only some are pruned, and some have no plugin. */
  autoscale(services: readonly string[]): void {
    const world = this.#world;
    const { clock } = world;
    const count = clock.pick([2, 3, 4, 9]);
    for (let index = 1; index <= count; index += 1)
      clock.after(clock.between(0, 3 * minute), () => {
        const machine = world.add({
          name: `auto-${index}`,
          tags: { role: 'web', zone: clock.pick(['a', 'b']) },
          isEphemeral: true,
          ...(clock.chance(0.85)
            ? { services, plugins: pluginNames }
            : { services: [], plugins: [] }),
        });
        world.monitor.noteNetwork();
        world.count('ephemeral node joined', machine.name);
        clock.after(clock.between(10, 100) * second, () => this.#terminate(machine));
      });
  }

  /** Moves apps from the configuration of one of these machines to that of another. */
  moveApps(machines: readonly Machine[]): void {
    const { clock } = this.#world;
    for (let count = 0; count < 3; count += 1)
      clock.after(clock.between(0, 7 * minute), () => this.#move(machines));
  }

  #terminate(machine: Machine): void {
    const world = this.#world;
    const { clock } = world;
    if (machine.services.get('shop')?.isServing) world.count('ephemeral node served', machine.name);
    this.#onDataLoss(machine);
    machine.isTerminated = true;
    if (clock.chance(0.2)) machine.shutDown();
    else machine.crash();
    world.count(`ephemeral node ${machine.hasLeft ? 'shut down' : 'crashed'}`, machine.name);
    if (clock.chance(0.5))
      clock.after(clock.between(20, 90) * second, () => {
        world.count('ephemeral node pruned', machine.name);
        clock.pick(world.remaining).agent?.inventory.remove(machine.name);
        world.reap(machine);
      });
  }

  #move(machines: readonly Machine[]): void {
    const world = this.#world;
    const moves = machines.flatMap((from) =>
      [...from.services.keys()].flatMap((app) =>
        machines.filter(({ services }) => !services.has(app)).map((to) => ({ app, from, to })),
      ),
    );
    const { app, from, to } = world.clock.pick(moves);
    world.count('app moved', `${app} from ${from.name} to ${to.name}`);
    for (const machine of [from, to]) if (machine.disk.wasFull) this.#onDataLoss(machine);
    from.reconfigure([...from.services.keys()].filter((name) => name !== app));
    to.reconfigure([...to.services.keys(), app]);
  }
}
