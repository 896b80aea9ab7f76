// The waits of a change for its load balancers. See docs/internals/protocol/pools.md, "Routing".

import { abortable } from '@tserf/agent/plugin';
import { pauseStep, type RolloutHost } from '../host/host.js';
import type { EngineStep, ManagedResource } from '../host/managed-resource.js';
import { StepError } from '../resource/resource.js';

const pollMs = 250;

/** A balancer needs a few of its own checks, however quickly the service starts. */
const leastTimeoutMs = 10_000;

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

/**
 * Waits for the load balancers' verdict on an undrained service, and rejects if one of them keeps
 * rejecting it. No verdict is not a failure.
 *
 * @param checkHealth Rejects if the service fails its own check, which is the better explanation.
 */
export async function awaitRouting(
  host: RolloutHost,
  { service, health }: ManagedResource,
  { enter, signal, toPort }: EngineStep,
  checkHealth: () => Promise<void>,
): Promise<void> {
  if (service === undefined) return;
  const untilMs = host.nowMs() + Math.max(leastTimeoutMs, health?.timeoutMs ?? 0);
  for (;;) {
    const routing = await abortable(signal, () => host.routing(service));
    if (routing.state === 'unreachable') throw new StepError(routing.reason);
    if (routing.state !== 'rejected' && routing.state !== 'pending') return;
    if (routing.state === 'rejected') await checkHealth();
    // The pools had nothing against the old port, and the old version is still running there.
    if (routing.state === 'rejected' && toPort !== undefined) throw new StepError(routing.reason);
    if (host.nowMs() >= untilMs) {
      if (routing.state === 'pending') return;
      throw new StepError(routing.reason);
    }
    enter(routing.state === 'pending' ? 'waiting for the load balancer' : routing.reason);
    await pauseStep(host, pollMs, signal);
  }
}
