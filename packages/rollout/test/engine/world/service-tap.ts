import type { Tags } from '@tserf/core';
import { isWithdrawn } from '../../../../agent/src/health/pools/routing.js';
import { isBehind, type ServiceDeclaration } from '../../../../agent/src/health/service-report.js';
import { downServices } from '../../../../agent/src/node/tags/down-tag.js';
import { drainedServices } from '../../../../agent/src/node/tags/drain-tag.js';
import { publishedPorts } from '../../../../agent/src/node/tags/ports-tag.js';
import type { Agent } from './agent.js';
import type { PluginName } from './machine.js';
import type { Service } from './service.js';

/** Tells the pools and the monitors what one agent's plugins declare, and what its tags say. */
export class ServiceTap {
  readonly #agent: Agent;
  readonly #services: readonly Service[];
  readonly #declared = new Map<PluginName, readonly ServiceDeclaration[]>();

  constructor(agent: Agent) {
    this.#agent = agent;
    this.#services = [...agent.machine.services.values()];
  }

  /** Call this before the agent gets the declarations. */
  declaring(plugin: PluginName, declarations: readonly ServiceDeclaration[]): void {
    const earlier = this.#declared.get(plugin) ?? [];
    this.#declared.set(plugin, declarations);
    for (const service of this.#services) {
      const isOwn = ({ name }: ServiceDeclaration) => name === service.name;
      this.#compare(service, plugin, earlier.find(isOwn), declarations.find(isOwn));
    }
  }

  announced(before: Tags, now: Tags): void {
    const ports = publishedPorts(now);
    for (const service of this.#services) {
      const { name, pool, machine } = service;
      const port = ports.get(name);
      if (port !== undefined) pool?.publish(port);
      if (downServices(before).includes(name) && !downServices(now).includes(name))
        service.disturb();
      const { offered } = service;
      if (isWithdrawn(before, name) && offered !== undefined)
        machine.world.switches.gotTraffic(service, offered);
    }
  }

  #compare(
    service: Service,
    plugin: PluginName,
    before: ServiceDeclaration | undefined,
    now: ServiceDeclaration | undefined,
  ): void {
    const { machine, isStarted, services } = this.#agent;
    const { monitor, switches } = machine.world;
    if (before?.condition !== now?.condition)
      monitor.declared(service, plugin, now?.condition === 'changing');
    if (isOnStandby(now) && !before?.isDrained && isStarted) monitor.standingBy(service);
    // A node may decide to change just before it has to return.
    if (isOnStandby(before) && !now?.isDrained && now?.standing) service.disturb();
    // The change has offered its version, although the `down` tag takes a few more checks to go,
    // or maintenance keeps the node drained.
    const isOffered = before?.isDrained && now?.isDrained === false && !isOnStandby(before);
    const isHeldBack =
      downServices(services.tags).includes(service.name) ||
      (drainedServices(services.tags) === 'all' && !this.#isDrained(service));
    if (isOffered && isHeldBack && service.isHealthy) switches.gotTraffic(service, service.active);
    if (now?.condition === 'changing' && now.isDrained) monitor.takingOut(service, plugin);
  }

  #isDrained({ name }: Service): boolean {
    return [...this.#declared.values()].flat().some((each) => each.name === name && each.isDrained);
  }
}

function isOnStandby(declared: ServiceDeclaration | undefined): boolean {
  return declared?.condition === 'ready' && declared.isDrained && isBehind([declared]);
}
