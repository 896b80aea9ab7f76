// See docs/internals/protocol/rollouts.md, "Overlapping versions".

import { type Routing, reasonOf } from '@tserf/agent/experimental';
import type { RolloutHost } from '../host/host.js';
import type { EngineStep, ManagedResource } from '../host/managed-resource.js';
import type { Impact } from '../protocol/impact.js';
import { clipReason } from '../protocol/limits.js';
import type { VersionSpec } from '../protocol/spec.js';
import type { Ports } from './change-machine.js';

export type OverlapPlan =
  | { readonly ports: Ports }
  /** There is no impact to name if the resource can never overlap, or has no visitors. */
  | { readonly ports?: undefined; readonly impact?: Impact };

/** A step that has the time to wait for its load balancers. */
export type WaitingStep = Pick<EngineStep, 'enter' | 'signal'>;

export const pollMs = 100;

/** How long the load balancers have to confirm a port. */
export const moveLimitMs = 15_000;

/**
 * Decides whether a version would start beside the running one. Takes at most 1.5 s, unless it has a
 * step. It then waits for a load balancer that is starting or busy, until the step is aborted.
 */
export async function planOverlap(
  host: RolloutHost,
  resource: ManagedResource,
  spec: VersionSpec | undefined,
  step?: WaitingStep,
): Promise<OverlapPlan> {
  const untilMs = host.nowMs() + moveLimitMs;
  for (;;) {
    const plan = await planNow(host, resource, spec);
    if (plan.ports !== undefined || plan.impact?.type !== 'slow-balancer') return plan;
    if (step === undefined || step.signal.aborted || host.signal.aborted) return plan;
    if (host.nowMs() >= untilMs) return plan;
    step.enter('waiting for the load balancer');
    await host.pause(pollMs);
  }
}

async function planNow(
  host: RolloutHost,
  resource: ManagedResource,
  spec: VersionSpec | undefined,
): Promise<OverlapPlan> {
  const { overlap, service, port: from } = resource;
  if (overlap === undefined || service === undefined || spec === undefined) return {};
  if (await resource.isEmpty?.()) return {};
  const [routing, plan] = await Promise.all([host.routing(service), overlap.plan(spec)]);
  if (routing.isUnused) return {};
  const obstacle = routingObstacle(routing);
  if (obstacle !== undefined) return inPlace('restart', obstacle);
  if ('obstacle' in plan) return inPlace('restart', plan.obstacle);
  if (routing.port?.state === 'unknown' || routing.port?.state === 'moving')
    return inPlace('slow-balancer', routing.port.reason);
  return from === undefined ? {} : { ports: { from, to: plan.port } };
}

export function inPlace(type: 'restart' | 'slow-balancer', obstacle: string): OverlapPlan {
  return { impact: { type, obstacle: clipReason(obstacle) } };
}

export function impactOf({ drainMs }: ManagedResource, plan: OverlapPlan): Impact {
  if (plan.ports !== undefined) return { type: 'overlap' };
  return plan.impact ?? { type: drainMs === undefined ? 'unknown' : 'restart' };
}

/** Predicts the impact of changing a resource to a version. Never rejects. */
export async function foreseeImpact(
  host: RolloutHost,
  name: string,
  spec: VersionSpec | undefined,
  step?: WaitingStep,
): Promise<Impact> {
  try {
    const resource = host.resource(name);
    if (resource === undefined) return { type: 'unknown' };
    return impactOf(resource, await planOverlap(host, resource, spec, step));
  } catch (error) {
    host.log.debug(`${name}: cannot plan the change: ${reasonOf(error)}`);
    // This binds the change to overlap. It will report the error, or decline with its real impact.
    return { type: 'overlap' };
  }
}

function routingObstacle({ state, reason, port }: Routing): string | undefined {
  if (port === undefined) return 'no load balancer follows its port';
  if (port.state === 'fixed') return port.reason;
  // A rejection after the switch could not be blamed on the new version.
  return state === 'rejected' || state === 'unreachable' ? reason : undefined;
}
