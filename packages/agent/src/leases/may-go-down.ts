// The availability rule. See docs/internals/protocol/rollouts.md, "The last serving node".

import { printable, shortList } from '@tserf/core/internal';
import type { ObservedAvailability } from '../health/vocabulary.js';
import type { NodeRecord } from '../node/node-record.js';

/** Another node that runs the service. */
export interface OtherNode {
  readonly name: string;
  readonly availability: ObservedAvailability;
  /** The node's own explanation of its availability. */
  readonly reason?: string | undefined;
  /** See `ServiceReport.pools`. A node that hasn't reported them may be in any pool. */
  readonly pools?: readonly string[] | undefined;
  /**
   * Set if the deciding node has a maintenance or retirement record for it. This overrides its
   * report, because a node that has just come back may not have received its own record yet.
   */
  readonly recordType: NodeRecord['type'] | undefined;
}

/** A proposal to take one service down on one node. */
export interface Takedown {
  /**
   * A service's only node may `restart`, because it could never be updated otherwise. It may not go
   * into `maintenance`, which lasts until further notice, or take an `avoidable-restart`, which
   * would be needless if its load balancer responded in time.
   */
  readonly purpose: 'restart' | 'avoidable-restart' | 'maintenance';
  /** Whether the operator has accepted an outage. */
  readonly allowDowntime: boolean;
  /** The availability on the node that would go down. */
  readonly own: ObservedAvailability;
  /** The pools that this node is in. Each has its own visitors, so the rule applies to each. */
  readonly pools?: readonly string[] | undefined;
  /**
   * In order of preference as a witness. They are read once for the service and once for each pool,
   * as far as the first witness.
   */
  readonly others: Iterable<OtherNode>;
}

export type TakedownVerdict =
  /** The answer depends on the `witnesses`, which keep serving. */
  | { readonly answer: 'yes'; readonly witnesses: readonly string[] }
  /** No other node is serving, but the `unsettled` ones may be soon. */
  | { readonly answer: 'wait'; readonly unsettled: readonly OtherNode[] }
  /** `pool` is set if the service could do without the node, but that pool cannot. */
  | { readonly answer: 'no'; readonly pool?: string | undefined };

/**
 * Decides whether a service can do without a node. Rollouts, reconciliation and maintenance all use
 * this pure function. The answer holds only while the caller has leases on the node and its witnesses.
 *
 * @example
 * const others = [{ name: 'web-2', availability: 'down', recordType: undefined }] as const;
 * mayGoDown({ purpose: 'restart', allowDowntime: false, own: 'serving', others }); // { answer: 'no' }
 */
export function mayGoDown(takedown: Takedown): TakedownVerdict {
  const { allowDowntime, own, pools = [] } = takedown;
  if (allowDowntime || isOutOfService(own)) return { answer: 'yes', witnesses: [] };
  const verdicts = [undefined, ...pools].map((pool) => verdictWithin(pool, takedown));
  const objection =
    verdicts.find(({ answer }) => answer === 'no') ??
    verdicts.find(({ answer }) => answer === 'wait');
  const witnesses = verdicts.flatMap((each) => (each.answer === 'yes' ? each.witnesses : []));
  return objection ?? { answer: 'yes', witnesses: [...new Set(witnesses)] };
}

/** Whether a node may be a server of `pool`, where undefined stands for the whole service. */
export function mayBeInPool(
  { pools }: Pick<OtherNode, 'pools'>,
  pool: string | undefined,
): boolean {
  return pool === undefined || pools === undefined || pools.includes(pool);
}

function verdictWithin(
  pool: string | undefined,
  { purpose, own, others }: Takedown,
): TakedownVerdict {
  const unsettled: OtherNode[] = [];
  let isOnlyNode = true;
  let fellow: OtherNode | undefined;
  for (const other of others) {
    if (!mayBeInPool(other, pool)) continue;
    isOnlyNode = false;
    if (other.recordType !== undefined) continue;
    if (other.availability === 'serving') return { answer: 'yes', witnesses: [other.name] };
    if (isUnsettled(other.availability)) unsettled.push(other);
    if (other.availability === 'rejected') fellow ??= other;
  }
  if (isOnlyNode && purpose === 'restart') return { answer: 'yes', witnesses: [] };
  // If one balancer rejects every node, a fix must still get through. The nodes then take turns, for
  // the sake of the balancers that use them.
  if (own === 'rejected' && fellow !== undefined)
    return { answer: 'yes', witnesses: [fellow.name] };
  return unsettled.length > 0 ? { answer: 'wait', unsettled } : { answer: 'no', pool };
}

/** Whether a node has reported that it gets no requests. An unreachable one may still get some. */
export function isOutOfService(availability: ObservedAvailability | undefined): boolean {
  return (
    availability === 'down' ||
    availability === 'drained' ||
    availability === 'behind' ||
    availability === 'empty'
  );
}

/** Whether a node fails its own check or a load balancer's. */
export function isFaulty(availability: ObservedAvailability | undefined): boolean {
  return availability === 'down' || availability === 'rejected';
}

/** Whether an availability is expected to change without anyone's intervention. */
export function isUnsettled(availability: ObservedAvailability | undefined): boolean {
  return availability === 'pending' || availability === 'changing' || availability === 'unknown';
}

/** Explains a refusal, as in `web-2 is down, web-3 is in maintenance`. Names up to three nodes. */
export function describeOtherNodes(others: readonly OtherNode[]): string {
  return shortList(
    others.map(({ name, availability, recordType, reason }) => {
      const state = recordType ?? availability;
      const isExplained =
        reason !== undefined &&
        ['pending', 'rejected', 'unrouted', 'drained', 'behind'].includes(state);
      return `${name} ${isExplained ? `is not serving, because ${printable(reason)}` : stateTexts[state]}`;
    }),
    3,
  );
}

/** Says how to get past a refusal, with the command for a node that won't come back by itself. */
export function lastNodeRemedy(others: readonly OtherNode[]): string {
  const remedy = 'Bring another node back first, or repeat the command with -allow-downtime';
  const resting = others.find(({ recordType }) => recordType === 'maintenance');
  if (resting !== undefined)
    return `${remedy}. To bring ${resting.name} back, run "tserf maintenance end ${resting.name}"`;
  const gone = others.find(
    ({ availability, recordType }) => availability === 'gone' && !recordType,
  );
  if (gone === undefined) return remedy;
  return `${remedy}. If ${gone.name} is gone for good, run "tserf retire ${gone.name}"`;
}

const stateTexts: Record<ObservedAvailability | NodeRecord['type'], string> = {
  maintenance: 'is in maintenance',
  retired: 'is retired',
  serving: 'is serving',
  pending: 'has not passed its check yet',
  down: 'is down',
  rejected: 'is rejected by a load balancer',
  unrouted: 'is left out by a load balancer',
  drained: 'is drained',
  behind: 'is drained until it has caught up',
  empty: 'has nothing to serve',
  changing: 'is being updated',
  unknown: 'is not responding',
  gone: 'is unreachable',
};
