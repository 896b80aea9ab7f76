// The state of one service on one node.

import { isWithdrawn } from '../health/pools/routing.js';
import type { LocalService, ServiceStop } from '../health/service-report.js';
import type { Doubt } from '../health/vocabulary.js';
import { downServices } from '../node/tags/down-tag.js';
import { drainedServices, isDrained } from '../node/tags/drain-tag.js';
import { isHung } from '../node/tags/unfit-tag.js';
import { isOverdue, type StatusFacts, sinceOf } from './facts.js';
import type { Node } from './nodes.js';
import {
  type IdleInstance,
  isKept,
  isRunning,
  type PlacedPool,
  poolVerdict,
} from './pool-verdicts.js';
import type { ServiceInstance } from './protocol.js';
import { isUnderStop } from './stops.js';

export interface Placement {
  readonly node: Node;
  readonly service: LocalService;
  /** The service's pools, on all nodes. */
  readonly pools: readonly PlacedPool[];
}

/** An instance may be unknown for this long while a plugin restarts and runs its first checks. */
const unknownGraceMs = 30_000;

/** An instance may fail, or be rejected, for this long while it restarts without a drain. */
const restartGraceMs = 30_000;

export function instanceOf(
  placement: Placement,
  lastStop: ServiceStop | undefined,
  previous: ServiceInstance | undefined,
  facts: StatusFacts,
): ServiceInstance {
  const { node, service } = placement;
  const { version } = service;
  // A drain that outlasts the grace period is no restart, and must raise an alert.
  const isRestarting =
    isKeptThroughRestart(placement) &&
    !isOverdue({ sinceMs: instanceSinceMs('starting', previous, facts) }, facts);
  const usual = isRestarting ? restartingVerdict : instanceState(placement);
  const verdict: Verdict = isStopping(placement, lastStop) ? { state: 'stopping' } : usual;
  const { state } = verdict;
  const offline = state === 'offline' ? node.absence : undefined;
  const sinceMs = offline?.sinceMs ?? instanceSinceMs(state, previous, facts);
  const mayBeRestarting =
    (state === 'down' && !isMarkedDown(node, service)) ||
    (state === 'rejected' && placement.pools.some(isRunning) && !hasRelapsed(previous, facts));
  const isInGrace =
    state === 'starting' ||
    (state === 'unknown' && facts.nowMs - sinceMs < unknownGraceMs) ||
    (mayBeRestarting && facts.nowMs - sinceMs < restartGraceMs) ||
    (isPlanned(state, placement) && !isOverdue({ sinceMs }, facts));
  const own = { node: node.name, ...verdict };
  return { ...own, ...(version !== undefined && { version }), sinceMs, isInGrace };
}

/** Returns the instances that would serve visitors if they got any, as far as anybody knows. */
export function idleInstances(placements: readonly Placement[]): IdleInstance[] {
  return placements.flatMap((placement) => {
    const { node, service } = placement;
    if (!hasRelease(placement) || isDown(node, service)) return [];
    return { node: node.name, isChecked: node.absence === undefined && !isHung(node.tags) };
  });
}

/** Returns the live nodes whose checks fail, but whose tags don't take them out of their pools yet. */
export function offeredFailingNodes(placements: readonly Placement[]): string[] {
  return placements.flatMap(({ node, service }) => {
    const isOffered = node.absence === undefined && !isWithdrawn(node.tags, service.name);
    return isOffered && service.interim === 'failing' ? node.name : [];
  });
}

export function hasRelease({ service }: Placement): boolean {
  return service.condition !== 'empty';
}

/** Whether a live node still runs a service, because it is stopping it or has missed the stop. */
export function isStopping(placement: Placement, stop: ServiceStop | undefined): boolean {
  const { node, service } = placement;
  if (node.absence) return false;
  return service.isStopping || (hasRelease(placement) && isUnderStop(service, stop));
}

/** Whether a state may be due to a rollout or a reboot, and so gets the agent's grace period. */
function isPlanned(state: ServiceInstance['state'], { node, service }: Placement): boolean {
  // A node that only a pool leaves out, such as a worker, is not about to come back.
  if (state === 'drained') return isDrained(node.tags, service.name);
  return state === 'offline' && node.absence?.cause === 'stopped';
}

/** Whether a rejected instance had served only briefly, which doesn't earn it a grace period. */
function hasRelapsed(previous: ServiceInstance | undefined, { nowMs }: StatusFacts): boolean {
  if (previous?.state === 'rejected') return !previous.isInGrace;
  const hasServed = previous?.state === 'serving' || previous?.state === 'unchecked';
  return hasServed && nowMs - previous.sinceMs < restartGraceMs;
}

/**
 * `rejected` and `unknown` share one grace period. Otherwise, a balancer whose agent keeps
 * restarting would renew it forever. So do `drained` and `starting`, for an app that keeps crashing.
 */
function instanceSinceMs(
  state: ServiceInstance['state'],
  previous: ServiceInstance | undefined,
  facts: StatusFacts,
): number {
  const isInDoubt = (each: typeof state) => each === 'rejected' || each === 'unknown';
  if (previous && isInDoubt(previous.state) && isInDoubt(state)) return previous.sinceMs;
  const isHeldBack = (each: typeof state) => each === 'drained' || each === 'starting';
  if (previous && isHeldBack(previous.state) && isHeldBack(state)) return previous.sinceMs;
  return sinceOf(state, previous, facts);
}

type Verdict = Pick<ServiceInstance, 'state' | 'reason' | 'isBuilding'>;

const doubtVerdicts: Record<Doubt, Verdict> = {
  'no-check': { state: 'unchecked' },
  'no-result': { state: 'unknown', reason: 'its check has no result yet' },
  inconclusive: { state: 'unknown', reason: 'its checks are inconclusive' },
  'no-plugin': { state: 'unknown', reason: 'the plugin that checks it is not running' },
};

const unconfirmedVerdict: Verdict = {
  state: 'unknown',
  reason: 'it was the last server of a pool that cannot be read now',
};

const restartingVerdict: Verdict = {
  state: 'starting',
  reason: 'it is drained, but gets requests as the last server',
};

const failingVerdict: Verdict = { state: 'down', reason: 'its check has failed during a change' };

const repairedVerdict: Verdict = {
  state: 'starting',
  reason: 'it works again, and gets requests once its change has finished',
};

/** Whether visitors reach an instance that is restarting, which may fail at any moment. */
function isKeptThroughRestart({ node, service, pools }: Placement): boolean {
  if (!isKept(node.name, pools) || !isDrained(node.tags, service.name)) return false;
  if (isDown(node, service) || service.condition === 'empty') return false;
  return service.condition === 'starting' || (isDrainedByName(node, service) && !service.isBehind);
}

/** A rollout drains a service by name, whereas maintenance sets `drain=true`. */
function isDrainedByName({ tags }: Node, service: LocalService): boolean {
  return drainedServices(tags) !== 'all' && isDrained(tags, service.name);
}

function instanceState({ node, service, pools }: Placement): Verdict {
  if (isKept(node.name, pools) && !isDrainedByName(node, service) && isWorking(node, service))
    return isKept(node.name, pools.filter(isRunning)) ? checkVerdict(service) : unconfirmedVerdict;
  if (node.maintenance) return { state: 'maintenance' };
  if (service.stop !== undefined) return { state: node.absence ? 'offline' : 'stopped' };
  if (node.isUnreached && service.condition !== 'empty')
    return { state: 'unknown', reason: 'this agent has not reached the node yet' };
  if (node.absence) return { state: service.condition === 'empty' ? 'empty' : 'offline' };
  const lowered = poolVerdict(node.name, pools);
  // Load balancers act on the tags. The inventory explains why a service is drained, has the names
  // that don't fit, and says what the checks find during a change.
  if (isDown(node, service) && isMarkedDown(node, service)) return { state: 'down' };
  // A rejection has usually come first, and its grace period must not start over.
  if (isDown(node, service)) return lowered?.state === 'rejected' ? lowered : failingVerdict;
  if (service.condition === 'empty')
    return { state: 'empty', ...(service.isBuilding && { isBuilding: true }) };
  if (isDrained(node.tags, service.name) && service.isBehind)
    return { state: 'drained', reason: 'it has not caught up with the desired state' };
  if (isMarkedDown(node, service) && (pools.length > 0 || isDrained(node.tags, service.name)))
    return repairedVerdict;
  if (isDrained(node.tags, service.name))
    return { state: service.condition === 'starting' ? 'starting' : 'drained' };
  if (lowered !== undefined) return lowered;
  if (isHung(node.tags)) return { state: 'unknown', reason: 'its agent hangs' };
  return checkVerdict(service);
}

function checkVerdict({ doubt }: LocalService): Verdict {
  return doubt === undefined ? { state: 'serving' } : doubtVerdicts[doubt];
}

/** Whether the checks of the instance that has the node's traffic are failing. */
function isDown(node: Node, service: LocalService): boolean {
  if (service.interim === undefined) return isMarkedDown(node, service);
  return service.interim === 'failing';
}

function isMarkedDown({ tags }: Node, service: LocalService): boolean {
  return service.isDown || downServices(tags).includes(service.name);
}

/** Whether a live node has nothing against its own service, apart from a drain. */
function isWorking(node: Node, service: LocalService): boolean {
  if (node.absence || node.isUnreached || isHung(node.tags)) return false;
  return service.condition === 'ready' && !isDown(node, service);
}
