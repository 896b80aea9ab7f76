import type { Tags } from '@tserf/core';
import type { NodeServicesHost } from '../../../../agent/src/health/node-services.js';
import {
  isWithdrawn,
  type ObservedRouting,
  type Routing,
} from '../../../../agent/src/health/pools/routing.js';
import type { Agent } from './agent.js';

/** Stands in for the queries to the load balancers: `Machine.routing` answers them at once. */
export class AgentBalancers implements NonNullable<NodeServicesHost['balancers']> {
  readonly #agent: Agent;
  /** The services that a pool has said it uses since they last changed. */
  readonly #confirmed = new Set<string>();
  readonly #returnedMs = new Map<string, number>();
  #tags: Tags = {};

  constructor(agent: Agent) {
    this.#agent = agent;
  }

  async ask(service: string): Promise<Routing> {
    return this.#agent.machine.routing(service);
  }

  foresee(service: string): Promise<Routing> {
    return this.ask(service);
  }

  recent(service: string): ObservedRouting {
    const { machine, clock, services } = this.#agent;
    const routing = machine.routing(service);
    if (routing.state === 'used' && !services.node.isChanging(service))
      this.#confirmed.add(service);
    const isWanted = Boolean(this.poolsOf(service)?.length) && routing.state !== 'excluded';
    const forMs = clock.nowMs - (this.#returnedMs.get(service) ?? Number.NEGATIVE_INFINITY);
    const lacksConfirmation = isWanted && !this.#confirmed.has(service);
    return { ...routing, lacksConfirmation, forMs, sinceReturnMs: forMs };
  }

  poolsOf(service: string): string[] | undefined {
    const { pools, services } = this.#agent.machine;
    if (!services.has(service)) return undefined;
    return pools ?? (services.get(service)?.pool && ['proxy on lb']);
  }

  forgetConfirmation(service: string): void {
    this.#confirmed.delete(service);
  }

  tagsAnnounced(tags: Tags, services: readonly string[]): void {
    for (const service of services)
      if (isWithdrawn(this.#tags, service) && !isWithdrawn(tags, service))
        this.#returnedMs.set(service, this.#agent.clock.nowMs);
    this.#tags = tags;
  }
}
