// The waits of a change for its load balancers. See docs/internals/protocol/pools.md, "Routing".

import { abortable, type Routing, type ServiceAvailability } from '@tserf/agent/experimental';
import { orTimeout, pauseStep, type RolloutHost } from '../host/host.js';
import type { EngineStep, ManagedResource } from '../host/managed-resource.js';
import { StepError } from '../resource/resource.js';
import { checkMs, passes } from './health-watch.js';

const pollMs = 250;

/** A balancer needs a few of its own checks, however quickly the service starts. */
const leastTimeoutMs = 10_000;

/** A service that is down, and whose check takes longer than this, has not recovered. */
const recheckMs = 1_000;

/** The drains of one task. See docs/internals/protocol/rollouts.md, "Draining". */
export class Drain {
  readonly #host: RolloutHost;
  #state: 'in-use' | 'down' | 'idle';

  /** @param before The service's availability before the task. */
  constructor(host: RolloutHost, before: ServiceAvailability | undefined) {
    this.#host = host;
    this.#state = before === 'empty' ? 'idle' : before === 'down' ? 'down' : 'in-use';
  }

  /** Waits for the requests of a drained service, unless that would protect none of them. */
  async wait(resource: ManagedResource, step: EngineStep): Promise<void> {
    if (resource.drainMs === undefined || this.#state === 'idle') return;
    const isPointless = (await this.#isOnlyNode(resource)) || (await this.#isDown(resource, step));
    if (!isPointless) await awaitDrain(this.#host, resource, step);
    step.signal.throwIfAborted();
    this.#state = 'idle';
  }

  /** Call this when the service goes back into rotation. */
  end(): void {
    this.#state = 'in-use';
  }

  /** A member without an inventory entry, such as a Serf agent, may be a server too. */
  async #isOnlyNode({ service }: ManagedResource): Promise<boolean> {
    const host = this.#host;
    const others = (await host.inventory()).filter(({ name }) => name !== host.self.name);
    return others.every(
      ({ plugins, services }) =>
        plugins !== undefined && services.every(({ name }) => name !== service),
    );
  }

  /** A service that is flapping counts as down, but may be answering requests right now. */
  async #isDown({ health }: ManagedResource, { signal }: EngineStep): Promise<boolean> {
    if (this.#state !== 'down' || health === undefined) return false;
    return !(await orTimeout(this.#host, recheckMs, passes(health, signal)));
  }
}

/** Waits until a drained service has no requests left, or for `drainMs` if nobody can tell. */
export async function awaitDrain(
  host: RolloutHost,
  { service, drainMs }: ManagedResource,
  { enter, signal }: EngineStep,
): Promise<void> {
  if (drainMs === undefined) return;
  enter('draining');
  const untilMs = host.nowMs() + drainMs;
  while (host.nowMs() < untilMs) {
    if (service && (await abortable(signal, () => host.routing(service))).isIdle) return;
    await pauseStep(host, Math.max(1, Math.min(pollMs, untilMs - host.nowMs())), signal);
  }
}

interface RoutingOptions {
  /** Rejects if the service fails its own check, which is the better explanation. */
  checkHealth(): Promise<void>;
  /** Whether a balancer gets no time to change its mind. */
  readonly isRejectionFinal: boolean;
}

/**
 * Waits for the load balancers' verdict on an undrained service, and rejects if one of them keeps
 * rejecting it. No verdict is not a failure.
 */
export async function awaitRouting(
  host: RolloutHost,
  { service, health }: ManagedResource,
  { enter, signal }: EngineStep,
  { checkHealth, isRejectionFinal }: RoutingOptions,
): Promise<Routing['state']> {
  if (service === undefined) return 'unknown';
  const untilMs = host.nowMs() + Math.max(leastTimeoutMs, health?.timeoutMs ?? 0);
  let checkedMs = host.nowMs();
  for (;;) {
    const routing = await abortable(signal, () => host.routing(service));
    if (routing.state === 'unreachable') throw new StepError(routing.reason);
    if (routing.state !== 'rejected' && routing.state !== 'pending') return routing.state;
    // While one pool is pending, another may be sending visitors.
    if (routing.state === 'rejected' || host.nowMs() - checkedMs >= checkMs) {
      await checkHealth();
      checkedMs = host.nowMs();
    }
    if (routing.state === 'rejected' && isRejectionFinal) throw new StepError(routing.reason);
    if (host.nowMs() >= untilMs) {
      if (routing.state === 'pending') return routing.state;
      throw new StepError(routing.reason);
    }
    enter(routing.state === 'pending' ? 'waiting for the load balancer' : routing.reason);
    await pauseStep(host, pollMs, signal);
  }
}
