// See docs/internals/protocol/rollouts.md, "Overlapping versions".

import { abortable, type Routing, reasonOf } from '@tserf/agent/experimental';
import { pauseStep, type RolloutHost } from '../host/host.js';
import type { EngineStep, ManagedResource } from '../host/managed-resource.js';
import type { Impact } from '../protocol/impact.js';
import { clipReason } from '../protocol/limits.js';
import type { Spec } from '../protocol/spec.js';
import { StepError } from '../resource/resource.js';
import { HealthWatch } from './health-watch.js';
import type { PendingChange } from './journal.js';

type OverlapPlan =
  | { readonly ports: NonNullable<PendingChange['ports']> }
  /** There is no obstacle to name if the resource can never overlap, or has no visitors. */
  | { readonly ports?: undefined; readonly obstacle?: string; readonly isTentative?: boolean };

/** A step that has the time to wait for its load balancers. */
export type WaitingStep = Pick<EngineStep, 'enter' | 'signal'>;

const pollMs = 100;

/** How long the load balancers have to confirm a port. */
const moveLimitMs = 15_000;

/** For this long after its start, an agent may not have heard of its load balancers. */
const discoveryMs = 30_000;

/**
 * Decides whether a version would start beside the running one. Takes at most 1.5 s, unless it has a
 * step. It then waits for a load balancer that is starting or busy, until the step is aborted.
 */
export async function planOverlap(
  host: RolloutHost,
  resource: ManagedResource,
  spec: Spec | undefined,
  step?: WaitingStep,
): Promise<OverlapPlan> {
  const untilMs = host.nowMs() + moveLimitMs;
  for (;;) {
    const plan = await planNow(host, resource, spec);
    if (plan.ports !== undefined || !plan.isTentative) return plan;
    if (step === undefined || step.signal.aborted || host.signal.aborted) return plan;
    if (host.nowMs() >= untilMs) return { ...plan, isTentative: false };
    step.enter('waiting for the load balancer');
    await host.pause(pollMs);
  }
}

async function planNow(
  host: RolloutHost,
  resource: ManagedResource,
  spec: Spec | undefined,
): Promise<OverlapPlan> {
  const { overlap, service, port: from } = resource;
  if (overlap === undefined || service === undefined || spec?.content === undefined) return {};
  if (await resource.isEmpty?.()) return {};
  const [routing, plan] = await Promise.all([host.routing(service), overlap.plan(spec)]);
  if (routing.isUnused) return {};
  const obstacle = routingObstacle(routing);
  const isUnconfirmed = routing.port?.state === 'unknown' || routing.port?.state === 'moving';
  if (obstacle !== undefined) return { obstacle, isTentative: isUnconfirmed && 'port' in plan };
  if ('obstacle' in plan) return plan;
  return from === undefined ? {} : { ports: { from, to: plan.port } };
}

export function impactOf({ drainMs }: ManagedResource, plan: OverlapPlan): Impact {
  if (plan.ports !== undefined) return { type: 'overlap' };
  if (plan.obstacle !== undefined)
    return { type: 'restart', obstacle: clipReason(plan.obstacle), isTentative: plan.isTentative };
  return { type: drainMs === undefined ? 'unknown' : 'restart' };
}

/** Predicts the impact of changing a resource to a version. Never rejects. */
export async function foreseeImpact(
  host: RolloutHost,
  name: string,
  spec: Spec | undefined,
  step?: WaitingStep,
): Promise<Impact> {
  try {
    const resource = host.resource(name);
    if (resource !== undefined)
      return impactOf(resource, await planOverlap(host, resource, spec, step));
  } catch (error) {
    // The change itself will run into the same error, and report it.
    host.log.debug(`${name}: cannot plan the change: ${reasonOf(error)}`);
  }
  return { type: 'unknown' };
}

/** Starts a resource's spare instance, and stops it once no load balancer can be using it. */
export class Spare {
  /** Why the spare is still running after a change. */
  problem: string | undefined;
  /** Set while the spare drains and stops, which holds up the next change. */
  phase: string | undefined;
  readonly #host: RolloutHost;
  readonly #createdMs: number;
  /** When the spare last got a new request. Undefined if it may still get some. */
  #lastUsedMs: number | 'never' | undefined;

  constructor(host: RolloutHost) {
    this.#host = host;
    this.#createdMs = host.nowMs();
  }

  /** Resolves once the version is fit for visitors. */
  async start(
    resource: ManagedResource,
    spec: Spec,
    port: number,
    step: EngineStep,
  ): Promise<void> {
    this.#lastUsedMs = 'never';
    this.problem = undefined;
    await resource.overlap?.startSpare(spec, port, step);
    await this.check(resource, port, step);
  }

  /** Resolves once the running spare is fit for visitors. */
  async check(
    { overlap, service }: ManagedResource,
    port: number,
    step: EngineStep,
  ): Promise<void> {
    const health = overlap?.spare?.health;
    if (health === undefined || service === undefined)
      throw new StepError('its settings have changed, so that it can no longer run twice');
    await new HealthWatch(this.#host, health, step).untilHealthy();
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

  /** Stops the spare after its drain, or else sets `problem`. Never rejects. */
  async stopIfUnused(resource: ManagedResource | undefined): Promise<void> {
    try {
      this.problem = resource && (await this.#stop(resource));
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

  async #stop(resource: ManagedResource): Promise<string | undefined> {
    const host = this.#host;
    const { overlap, drainMs = 0 } = resource;
    if (overlap?.spare === undefined) return undefined;
    const leftover = await this.leftover(resource);
    if (leftover !== undefined) return leftover;
    this.phase = 'waiting for the previous process to stop';
    const usedMs = this.#lastUsedMs;
    const leftMs = typeof usedMs === 'number' ? usedMs + drainMs - host.nowMs() : 0;
    if (leftMs > 0) await pauseStep(host, leftMs, host.signal);
    await overlap.stopSpare(host.signal);
    return undefined;
  }
}

function routingObstacle({ state, reason, port }: Routing): string | undefined {
  if (port === undefined) return 'no load balancer follows its port';
  if (port.state !== 'followed') return port.reason;
  // A rejection after the switch could not be blamed on the new version.
  return state === 'rejected' || state === 'unreachable' ? reason : undefined;
}
