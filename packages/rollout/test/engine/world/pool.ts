import type { Routing } from '@tserf/agent/experimental';
import { routingOf } from '../../../../agent/src/health/pools/routing.js';
import type { Service } from './service.js';

export const ports = [4000, 4500] as const;

/** A `stuck` pool answers, but doesn't move. A `silent` one does neither, but still routes. */
type PoolState = 'following' | 'stuck' | 'silent' | 'fixed';

/** One server's entry in a pool that follows its published port. */
export class Pool {
  /** Where the visitors go. */
  port: number = ports[0];
  /** Where the node wants them to go. */
  published = this.port;
  /** The versions that the visitors were moved to, in order. */
  readonly moves: (string | undefined)[] = [];
  readonly #service: Service;
  #state: PoolState = 'following';

  constructor(service: Service) {
    this.#service = service;
  }

  get state(): PoolState {
    return this.#service.machine.isHeardByBalancer ? this.#state : 'silent';
  }

  become(state: PoolState): void {
    this.#state = state;
    this.followSoon();
  }

  publish(port: number): void {
    if (port !== this.published) this.followSoon();
    this.published = port;
  }

  routing(): Routing {
    const { name, machine } = this.#service;
    const isOut = machine.agent?.services.isOut(name);
    const tags = { ports: `${name}:${this.published}`, ...(isOut && { drain: name }) };
    const pool = { name: 'proxy', balancer: 'lb', service: name };
    if (this.state === 'silent') return routingOf(name, tags, [{ ...pool, state: 'unknown' }]);
    const server = {
      node: machine.name,
      state: isOut ? 'removed' : 'used',
      address: { host: machine.name, port: this.port },
      followsPort: this.#state !== 'fixed',
    } as const;
    return routingOf(name, tags, [{ ...pool, state: 'up', server }]);
  }

  followSoon(): void {
    const { machine } = this.#service;
    const { world } = machine;
    world.clock.after(world.clock.between(50, 800), () => {
      if (this.state !== 'following' || this.port === this.published) return;
      this.port = this.published;
      const instance = this.#service.instanceOn(this.port);
      const detail = `${instance?.version} on ${machine.name}:${this.port}`;
      this.moves.push(instance?.version);
      world.count('traffic moved', detail);
      if (this.#service.visited !== undefined) world.switches.gotTraffic(this.#service, instance);
      if (!instance?.isFit) world.violate('a version that never passed gets a visitor', detail);
    });
  }
}
