// Whether a node that is behind, or may be, gets visitors. See docs/internals/protocol/rollouts.md,
// "Nodes that are behind".

import type { ServiceAvailability } from '@tserf/agent/experimental';
import type { ManagedService } from '../host/host.js';
import type { Declaration } from './declaration.js';
import { activityOf, type Facts } from './facts.js';
import { bindingStopOf } from './goal.js';
import type { Lag, ServiceLag } from './lag.js';

export interface StandbyState {
  /** The services that are drained for as long as they are behind or unconfirmed. */
  readonly services: ReadonlySet<string>;
  /** False after startup or maintenance, until this node has tried to learn what it has missed. */
  readonly isConfirmed: boolean;
}

export const noStandby: StandbyState = { services: new Set(), isConfirmed: true };

export type StandbyEvent =
  /** The node has been away, while others may have changed these services. */
  | { readonly type: 'doubt'; readonly services: readonly string[] }
  | { readonly type: 'confirm' }
  | { readonly type: 'drain' | 'return'; readonly services: readonly string[] };

export function nextStandby(state: StandbyState, event: StandbyEvent): StandbyState {
  if (event.type === 'confirm') return { ...state, isConfirmed: true };
  const named = new Set(event.services);
  if (event.type === 'return') return { ...state, services: state.services.difference(named) };
  const services = state.services.union(named);
  return {
    services,
    isConfirmed: event.type === 'doubt' ? services.size === 0 : state.isConfirmed,
  };
}

/**
 * Returns the service whose drain must go on as a standby, because a rollback has not finished. What
 * passes the check may then be the failed version.
 */
export function needsStandby(
  facts: Facts,
  before: Declaration | undefined,
  now: Declaration,
): string | undefined {
  const isEnding = before?.drain !== undefined && now.drain === undefined;
  const isUnfinished = facts.journal.startFailure !== undefined && activityOf(facts) === 'idle';
  return isEnding && isUnfinished ? now.service?.name : undefined;
}

/**
 * A service that has yet to stop is not behind, but news of its stop must not return it to the rotation.
 * One that is not on standby, as on a lone node, gets visitors until the stop drains it.
 */
export function keepsStandby(facts: Facts): boolean {
  return bindingStopOf(facts) !== undefined && !facts.observed.isEmpty;
}

/** Adds to a declaration how the node stands with the service, and the drain that follows. */
export function withStanding(
  service: ManagedService,
  { services }: StandbyState,
  lag: ServiceLag | undefined,
): ManagedService {
  const isOnStandby = services.has(service.name);
  const isDrained = service.isDrained || isOnStandby;
  if (lag !== undefined) return { ...service, isDrained, standing: { behindOn: lag.resources } };
  return isOnStandby ? { ...service, isDrained, standing: 'unconfirmed' } : service;
}

/** What decides whether a node that is behind stays out of rotation. */
interface StandbyFacts {
  readonly lag: Lag;
  /** Whether this node gets no requests at the moment, for any reason. */
  readonly isOut: boolean;
  /** Whether a rollout, a command or another node has leased this one, and may count on it. */
  readonly isReliedOn: boolean;
  /** Fresh reports from other nodes of the service that are in all of this node's pools. */
  readonly others: readonly PeerReport[];
}

export interface PeerReport {
  readonly node: string;
  readonly availability: ServiceAvailability;
  readonly pools: readonly string[] | undefined;
  readonly isBehind: boolean;
  /** Whether its tags keep it in rotation. */
  readonly isRouted: boolean;
}

/**
 * Returns the up-to-date node that serves in place of one that is behind. Without a substitute, the
 * node that is behind has to serve.
 */
export function substituteFor({
  lag,
  isOut,
  isReliedOn,
  others,
}: StandbyFacts): string | undefined {
  if (!isOut && (isReliedOn || lag === 'diverged' || lag === 'unleased')) return undefined;
  const current = others.filter((other) => !other.isBehind && other.availability === 'serving');
  // Changing the tags of many nodes must not put all the load on a few.
  if (!isOut && lag === 'reassigned' && 2 * current.length < others.length + 1) return undefined;
  // It takes less to stay out than to go out, so a substitute's reload or restart causes no flapping.
  const isEnough = ({ availability, isRouted }: PeerReport) =>
    availability === 'serving' ||
    (isOut && (availability === 'pending' || (availability === 'changing' && isRouted)));
  return others.find((other) => !other.isBehind && isEnough(other))?.node;
}
