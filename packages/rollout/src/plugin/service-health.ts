import { basename } from 'node:path';
import type { Services } from '@tserf/agent/plugin';
import type { WatchedService } from '../engine/engine.js';

/** How often the list of watched services is updated. */
const updateMs = 1_000;

/** A backstop only: each check has a time limit of its own. */
const checkLimitMs = 3_600_000;

/** The agent tracks at most this many services for a plugin. Further ones are checked only during rollouts. */
const servicesLimit = 1_000;

/** Has the agent watch the services of the installed resources between rollouts. */
export class ServiceHealth {
  readonly #services: Services;
  #watched: ReadonlySet<string> = new Set();
  #timer: NodeJS.Timeout | undefined;

  constructor(services: Services) {
    this.#services = services;
  }

  /** @param current Returns the services, by the name of their first resource. */
  start(current: () => ReadonlyMap<string, WatchedService>): void {
    // What has just been installed was healthy. After a start of the agent, the first check decides.
    let assumeUp = false;
    this.#timer = setInterval(() => {
      this.#update(current(), assumeUp);
      assumeUp = true;
    }, updateMs);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /** Why the service of a resource is down; undefined if it is not. */
  failure(resource: string): string | undefined {
    const name = serviceNameOf(resource);
    if (!this.#watched.has(name)) return undefined;
    const service = this.#services.list().find((each) => each.name === name);
    return service?.state === 'down' ? `its service is down: ${service.reason}` : undefined;
  }

  #update(byResource: ReadonlyMap<string, WatchedService>, assumeUp: boolean): void {
    const entries = [...byResource].slice(0, servicesLimit);
    const byName = new Map(
      entries.map(([resource, service]) => [serviceNameOf(resource), service]),
    );
    for (const name of this.#watched) if (!byName.has(name)) this.#services.remove(name);
    for (const [name, { check, every, failures, recoveries }] of byName) {
      const options = { everyMs: every, timeoutMs: checkLimitMs, failures, recoveries, assumeUp };
      this.#services.watch(name, check, options);
    }
    this.#watched = new Set(byName.keys());
  }
}

/** What the tag `down` calls the service of a resource. */
function serviceNameOf(resource: string): string {
  return (basename(resource) || resource).replace(/[^\w.-]/g, '-').slice(0, 64);
}
