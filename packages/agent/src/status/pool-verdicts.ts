// What the published pools mean for the status. See docs/internals/protocol/pools.md, "Status".

import { shortList } from '@tserf/core/internal';
import type { PublishedPool } from '../health/pools/pool.js';
import type { ServiceInstance } from './protocol.js';

/** A pool, and the node that maintains it. */
export interface PlacedPool extends PublishedPool {
  readonly balancer: string;
  /** Whether its agent is gone or hangs. What it last published then says nothing. */
  readonly isAbsent: boolean;
  readonly isInMaintenance: boolean;
}

/** Returns the state to which a service's pools lower a node that seems to serve, if they do. */
export function poolVerdict(
  node: string,
  pools: readonly PlacedPool[],
): Pick<ServiceInstance, 'state' | 'reason'> | undefined {
  if (pools.length === 0) return undefined;
  const running = pools.filter(isRunning);
  if (running.length === 0) {
    const reason = shortList(pools.map(troubleOf), 2);
    if (pools.every(({ isInMaintenance }) => isInMaintenance))
      return { state: 'maintenance', reason };
    return { state: pools.every(isDown) ? 'rejected' : 'unknown', reason };
  }
  const objections = running.flatMap((pool) => {
    const server = pool.unused.find((each) => each.node === node);
    if (server === undefined) return [];
    return { state: server.state, reason: `${titleOf(pool)}: ${server.reason ?? server.state}` };
  });
  const rejection = objections.find(({ state }) => state === 'rejected');
  if (rejection !== undefined) return { state: 'rejected', reason: rejection.reason };
  if (objections.length === running.length)
    return { state: 'drained', reason: objections[0]?.reason };
  const truncated = running.find(({ isTruncated }) => isTruncated);
  if (truncated === undefined) return undefined;
  return { state: 'unknown', reason: `${titleOf(truncated)} has too many unused servers to list` };
}

/**
 * Warns of a balancer's trouble while another one keeps the service up. An absent balancer needs no
 * warning, because its node is reported already.
 */
export function balancerWarning(pools: readonly PlacedPool[]): string | undefined {
  const troubled = pools.filter((it) => it.state !== 'up' && !it.isAbsent && !it.isInMaintenance);
  if (troubled.length === 0 || !pools.some(isRunning)) return undefined;
  return shortList(troubled.map(troubleOf), 2);
}

export function isRunning({ state, isAbsent }: PlacedPool): boolean {
  return state === 'up' && !isAbsent;
}

function isDown({ state, isAbsent }: PlacedPool): boolean {
  return state === 'down' && !isAbsent;
}

function troubleOf(pool: PlacedPool): string {
  if (pool.isInMaintenance) return `${titleOf(pool)} is in maintenance`;
  if (pool.isAbsent) return `${titleOf(pool)} is silent, because its agent is gone or hangs`;
  const trouble = isDown(pool) ? 'is not running' : 'cannot be read';
  return `${titleOf(pool)} ${trouble}${pool.reason === undefined ? '' : `: ${pool.reason}`}`;
}

function titleOf({ name, balancer }: PlacedPool): string {
  return `${name} on ${balancer}`;
}
