// What the published pools mean for the status. See docs/internals/protocol/pools.md, "Status".

import { shortList } from '@tserf/core/internal';
import { type PublishedPool, titleOf, withSay } from '../health/pools/pool.js';
import { overrulingHint } from '../health/pools/routing.js';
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
  all: readonly PlacedPool[],
): Pick<ServiceInstance, 'state' | 'reason'> | undefined {
  if (all.length === 0) return undefined;
  const pools = withSay(all);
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
    const state = server.state === 'rejected' ? 'rejected' : 'drained';
    return { state, reason: `${titleOf(pool)}: ${server.reason ?? server.state}` } as const;
  });
  if (objections.length === running.length)
    return objections.find(({ state }) => state === 'rejected') ?? objections[0];
  const truncated = running.find(({ isTruncated }) => isTruncated);
  if (truncated === undefined) return undefined;
  return { state: 'unknown', reason: `${titleOf(truncated)} has too many unused servers to list` };
}

/** An instance that is out of service, without being known to be broken. */
export interface IdleInstance {
  readonly node: string;
  /** Whether its agent is there to check it. */
  readonly isChecked: boolean;
}

/**
 * Says why visitors may be served although no instance is known to serve them, if they may. An app
 * outlives its agent, and only a pool can tell whether it has let go of a server.
 *
 * @param offered The nodes that are down during a change, while their tags say that they serve.
 */
export function doubtAboutOutage(
  idle: readonly IdleInstance[],
  offered: readonly string[],
  all: readonly PlacedPool[],
): string | undefined {
  if (idle.length === 0) return undefined;
  const pools = withSay(all);
  const running = pools.filter(isRunning);
  // A pool that has those nodes needs no idle one.
  const mayUseIdle = ({ kept }: PlacedPool) => kept !== undefined || offered.length === 0;
  const doubts =
    running.length > 0
      ? running.filter(mayUseIdle).flatMap((pool) => remainingUseOf(pool, idle) ?? [])
      : pools.filter((pool) => !isDown(pool)).map(faultOf);
  return doubts.length > 0 ? shortList(doubts, 2) : undefined;
}

function remainingUseOf(pool: PlacedPool, idle: readonly IdleInstance[]): string | undefined {
  const { kept, unused } = pool;
  if (idle.every(({ node }) => unused.some((server) => server.node === node))) return undefined;
  if (kept === undefined) return `${titleOf(pool)} last reported that it has servers`;
  const unchecked = idle.flatMap(({ node, isChecked }) =>
    !isChecked && kept.includes(node) ? node : [],
  );
  if (unchecked.length === 0) return undefined;
  return `${titleOf(pool)} still sends requests to ${shortList(unchecked, 3)}, where no agent checks it`;
}

/**
 * Warns of a balancer's trouble while another one keeps the service up. An absent balancer needs no
 * warning, because its node is reported already.
 */
export function balancerWarning(all: readonly PlacedPool[]): string | undefined {
  const pools = withSay(all).filter(({ isAbsent }) => !isAbsent);
  const running = pools.filter(isRunning);
  const problems = [
    ...pools.filter((it) => !isRunning(it) && !it.isInMaintenance).map(troubleOf),
    ...running.flatMap((pool) => disputeOf(pool, running) ?? []),
  ];
  return running.length > 0 && problems.length > 0 ? shortList(problems, 2) : undefined;
}

export function isRunning({ state, isAbsent }: PlacedPool): boolean {
  return state === 'up' && !isAbsent;
}

/** Whether a node that is drained or down still gets requests, because a pool keeps its last servers. */
export function isKept(node: string, all: readonly PlacedPool[]): boolean {
  return withSay(all).some((pool) => !pool.isAbsent && pool.kept?.includes(node));
}

/** Whether all running pools say that a node is not one of their servers, as for a worker. */
export function isUnselected(node: string, all: readonly PlacedPool[]): boolean {
  const running = withSay(all).filter(isRunning);
  const saysSo = ({ unused }: PlacedPool) =>
    unused.some((server) => server.node === node && server.state === 'unselected');
  return running.length > 0 && running.every(saysSo);
}

/** Describes the servers that a pool rejects although another one has nothing against them. */
function disputeOf(pool: PlacedPool, running: readonly PlacedPool[]): string | undefined {
  const isAccepted = (node: string) =>
    running.some(({ unused }) => unused.every((server) => server.node !== node));
  const disputed = pool.unused.filter(
    ({ node, state }) => state === 'rejected' && isAccepted(node),
  );
  const [first] = disputed;
  if (first === undefined) return undefined;
  const nodes = disputed.map(({ node }) => node);
  const detail = first.reason === undefined ? '' : `: ${first.reason}`;
  return `${titleOf(pool)} rejects ${shortList(nodes, 3)}${detail}${overrulingHint(pool, running)}`;
}

function isDown({ state, isAbsent }: PlacedPool): boolean {
  return state === 'down' && !isAbsent;
}

export function troubleOf(pool: PlacedPool): string {
  return pool.isInMaintenance ? `${titleOf(pool)} is in maintenance` : faultOf(pool);
}

function faultOf(pool: PlacedPool): string {
  if (pool.isAbsent) return `${titleOf(pool)} is silent, because its agent is gone or hangs`;
  const trouble = isDown(pool) ? 'is not running' : 'is in an unknown state';
  return `${titleOf(pool)} ${trouble}${pool.reason === undefined ? '' : `: ${pool.reason}`}`;
}
