import type { HandlerContext } from '../plugins/define-handler.js';
import { History } from './history.js';
import { newService, type ServiceState } from './service-state.js';
import { type Service, Watcher } from './watcher.js';

type Context = Pick<HandlerContext, 'dir' | 'gauge' | 'log' | 'problem' | 'setTag'>;

/** The availability of a service that is fine changes slowly, so its metrics are updated once in this time. */
const measureMs = 60_000;

/** The services that a plugin watches, with their availability, as `tserf uptime` and the metrics show them. */
export class Services {
  /** By name. One that is set before `watch` is the state in which a new service begins. */
  readonly states: Map<string, ServiceState>;
  readonly #context: Context;
  readonly #history: History;
  readonly #watcher: Watcher;
  readonly #measuredMs = new Map<string, number>();
  #names: readonly string[] = [];

  constructor(context: Context) {
    this.#context = context;
    this.#history = new History(context);
    this.#watcher = new Watcher(context, (name, { problem }, everyMs) => {
      const isFine = problem === undefined;
      this.#history.add(name, this.states.get(name) ?? newService, isFine, everyMs);
      const lastMs = this.#measuredMs.get(name) ?? Number.NEGATIVE_INFINITY;
      if (!isFine || performance.now() - lastMs > measureMs) this.#measure(name);
    });
    this.states = this.#watcher.states;
  }

  /** Reads what was known before the last end of the agent. Call it before `watch`. */
  async restore(): Promise<void> {
    await this.#history.restore();
    for (const [name, { isDown, reason }] of this.#history.services)
      this.states.set(name, { ...newService, isDown, reason });
  }

  /** Watches these services from now on, and forgets the others. */
  watch(services: ReadonlyMap<string, Service>): void {
    this.#names = [...services.keys()];
    this.#watcher.watch(services);
    for (const name of this.#history.services.keys()) {
      if (services.has(name)) continue;
      this.#history.services.delete(name);
      this.#measure(name);
      this.#measuredMs.delete(name);
    }
  }

  /** The answer to `servicesQuery`. */
  answer(): string {
    const services = this.#names.map((name) => {
      const { isDown, isFlapping, reason } = this.states.get(name) ?? newService;
      const summary = this.#history.summary(name);
      const state = summary === undefined ? 'unknown' : isDown ? 'down' : 'up';
      return {
        name,
        state,
        isFlapping,
        reason,
        ...summary,
        lastHour: this.#history.lastHour(name),
      };
    });
    return JSON.stringify({ services });
  }

  stop(): Promise<void> {
    this.#watcher.stop();
    return this.#history.save();
  }

  /** A service that is no longer watched has no metrics. */
  #measure(service: string): void {
    this.#measuredMs.set(service, performance.now());
    const summary = this.#history.summary(service);
    for (const period of ['day', 'week', 'month'] as const)
      this.#context.gauge('service_availability', summary?.[period], { service, period });
  }
}
