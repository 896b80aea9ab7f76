// See docs/internals/protocol/rollouts.md, "Overlapping versions".

import { abortable, type Routing, reasonOf } from '@tserf/agent/experimental';
import { pauseStep, type RolloutHost } from '../host/host.js';
import type { EngineStep, ManagedResource } from '../host/managed-resource.js';
import { StepError } from '../resource/resource.js';
import type { Course, Ports } from './change-machine.js';
import { HealthWatch, passes } from './health-watch.js';
import { moveLimitMs, pollMs } from './overlap.js';

/** For this long after its start, an agent may not have heard of its load balancers. */
const discoveryMs = 30_000;

const cannotRunTwice = 'its settings have changed, so that it can no longer run twice';

export function overlapOf({ overlap }: ManagedResource): NonNullable<ManagedResource['overlap']> {
  if (overlap === undefined) throw new StepError(cannotRunTwice);
  return overlap;
}

/** Checks a resource's spare instance, and stops it once no load balancer can be using it. */
export class Spare {
  /** Why the spare is still running after a change. */
  problem: string | undefined;
  /** Set while the spare drains and stops, which holds up the next change. */
  phase: string | undefined;
  /** The ports of the last change, while the spare is the instance that undoing it would return to. */
  replacedBy: Ports | undefined;
  readonly #host: RolloutHost;
  readonly #createdMs: number;
  /** When the spare last got a new request. Undefined if it may still get some. */
  #lastUsedMs: number | 'never' | undefined;

  constructor(host: RolloutHost) {
    this.#host = host;
    this.#createdMs = host.nowMs();
  }

  /** Whether the pools have confirmed the published port. */
  get hasMoved(): boolean {
    return typeof this.#lastUsedMs === 'number';
  }

  /** Call this before a version starts as the spare. */
  markNew(): void {
    this.#lastUsedMs = 'never';
    this.problem = undefined;
  }

  /** The ports for undoing the last change, if the instance from before it is still healthy. */
  async wayBack({ overlap }: ManagedResource, signal: AbortSignal): Promise<Ports | undefined> {
    const ports = this.replacedBy;
    if (ports === undefined || !(await passes(overlap?.spare?.health, signal))) return undefined;
    return { from: ports.to, to: ports.from };
  }

  /** Resolves once the instance on a port is fit for visitors, or at once if it already has them. */
  async verify(
    resource: ManagedResource,
    port: number,
    step: EngineStep,
    { direction }: Course,
  ): Promise<void> {
    if (resource.port === port) return;
    const { overlap, service } = resource;
    const health = overlap?.spare?.health;
    if (health === undefined || service === undefined) throw new StepError(cannotRunTwice);
    await new HealthWatch(this.#host, health, step, { direction }).untilHealthy();
    const routing = await abortable(step.signal, () => this.#host.routing(service, port));
    if (routing.state === 'unreachable') throw new StepError(routing.reason);
  }

  /** Call this before the instance that has the visitors becomes the spare. */
  markUsed(): void {
    this.#lastUsedMs = undefined;
  }

  /** Waits for the pools to move to the published port. Resolves to why a live one has not. */
  async awaitMove(
    { service = '' }: ManagedResource,
    step: EngineStep,
  ): Promise<string | undefined> {
    const host = this.#host;
    const untilMs = host.nowMs() + moveLimitMs;
    step.enter('moving the traffic');
    for (;;) {
      const { port, isUnused } = await abortable(step.signal, () => host.routing(service));
      if (port?.state === 'followed') {
        this.#lastUsedMs = host.nowMs();
        return undefined;
      }
      const isLive = port?.state === 'moving' || (port?.state === 'fixed' && !isUnused);
      if (host.nowMs() >= untilMs) return isLive ? port.reason : undefined;
      await pauseStep(host, pollMs, step.signal);
    }
  }

  /**
   * Stops the spare after its drain, or else sets `problem`. Never rejects.
   *
   * @param isGoingBack Whether the next task undoes the last change, and so needs the spare.
   */
  async stopIfUnused(
    resource: ManagedResource | undefined,
    isGoingBack: () => boolean,
  ): Promise<void> {
    try {
      this.problem = resource && (await this.#stop(resource, isGoingBack));
    } catch (error) {
      this.problem = `cannot stop its spare instance: ${reasonOf(error)}`;
    }
    this.phase = undefined;
  }

  /** Says why the spare may still get new requests, if it may. */
  async leftover({ overlap, service = '' }: ManagedResource): Promise<string | undefined> {
    const version = overlap?.spare?.version;
    if (version === undefined || this.#lastUsedMs === 'never') return undefined;
    const doubt = this.#doubtAbout(await this.#host.routing(service));
    this.#lastUsedMs = doubt === undefined ? (this.#lastUsedMs ?? this.#host.nowMs()) : undefined;
    return doubt && `visitors may still get ${version}, because ${doubt}`;
  }

  #doubtAbout({ port }: Routing): string | undefined {
    if (port?.state === 'moving') return port.reason;
    // Silence doesn't take back a confirmation.
    if (this.#lastUsedMs !== undefined) return undefined;
    if (port?.state === 'unknown') return port.reason;
    const isNew = this.#host.nowMs() - this.#createdMs < discoveryMs;
    return port === undefined && isNew ? 'no load balancer has been heard from yet' : undefined;
  }

  async #stop(resource: ManagedResource, isGoingBack: () => boolean): Promise<string | undefined> {
    const host = this.#host;
    const { overlap, drainMs = 0 } = resource;
    if (overlap?.spare === undefined) return undefined;
    const leftover = await this.leftover(resource);
    if (leftover !== undefined) return leftover;
    this.phase = 'waiting for the previous process to stop';
    const usedMs = this.#lastUsedMs;
    const untilMs = typeof usedMs === 'number' ? usedMs + drainMs : 0;
    const isNeeded = () => this.replacedBy !== undefined && isGoingBack();
    while (host.nowMs() < untilMs && !isNeeded()) await pauseStep(host, pollMs, host.signal);
    if (isNeeded()) return undefined;
    this.replacedBy = undefined;
    await overlap.stopSpare(host.signal);
    return undefined;
  }
}
