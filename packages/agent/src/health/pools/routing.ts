// What the pools' answers mean for a server. See docs/internals/protocol/pools.md, "Routing".

import type { Tags } from '@tserf/core';
import { downServices } from '../../node/tags/down-tag.js';
import { drainedServices, isDrained } from '../../node/tags/drain-tag.js';
import { publishedPorts } from '../../node/tags/ports-tag.js';
import { type PoolAnswer, type PoolServer, titleOf } from './pool.js';

/** What the load balancers do with one of this node's services. */
export type Routing = {
  /** Whether every pool confirms that it has taken the node out, and has no request left on it. */
  readonly isIdle: boolean;
  /** Whether every pool confirms that it sends the node no new requests. */
  readonly isUnused: boolean;
  /** Undefined if no pool of the service selects this node. */
  readonly port?: PortRouting | undefined;
} & RoutingVerdict;

/**
 * Do the pools use the port that the service publishes?
 *
 * - `followed`: yes, and they would follow it to another one.
 * - `moving`: a pool still sends requests to an earlier one, or answers that it cannot tell.
 * - `unknown`: a pool is silent.
 * - `fixed`: a pool would not follow it, or none is running.
 */
type PortRouting =
  | { readonly state: 'followed' }
  | { readonly state: 'moving' | 'unknown' | 'fixed'; readonly reason: string };

/** What the load balancers last said about a service. */
export type ObservedRouting = Routing & {
  /** How long the node has been waiting for them to use it. */
  readonly forMs: number;
  /** Time since this node's tags last withdrew the service. Infinity if they never did. */
  readonly sinceReturnMs: number;
  /** Whether a pool should use the node, and none has said that it does since the service last changed. */
  readonly lacksConfirmation: boolean;
};

type RoutingVerdict =
  /**
   * Every pool uses the node, or none objects but some cannot tell. With no pool, it's `unknown`.
   * There is a reason if the service has pools, and none of them has confirmed the node.
   */
  | { readonly state: 'used' | 'unknown'; readonly reason?: string | undefined }
  /**
   * - `unreachable`: the service doesn't listen on the address that a pool connects to.
   * - `rejected`: a pool doesn't use the node, although it should.
   * - `pending`: a pool has yet to take the node back, or to finish checking it.
   * - `stranded`: a balancer took the node out, and hasn't been heard from since.
   * - `restored`: the same, but its agent shut down in good order, and so has put the node back.
   * - `excluded`: a pool leaves the node out on purpose, or none of the service's pools selects it.
   */
  | {
      readonly state: 'unreachable' | 'rejected' | 'pending' | 'stranded' | 'restored' | 'excluded';
      readonly reason: string;
    };

/** One pool's answer. A balancer that doesn't answer has pools in the state `unknown`. */
export interface PoolView extends PoolAnswer {
  readonly balancer: string;
  /** Whether the service accepts connections on loopback, but not on the server's address. */
  readonly isLoopbackOnly?: boolean;
  /** For a pool that is `unknown`, what became of the node if the balancer had taken it out. */
  readonly removal?: 'stranded' | 'restored' | undefined;
}

/**
 * Combines the answers of all pools that may route a service.
 *
 * @param tags The tags that this node announces.
 */
export function routingOf(service: string, tags: Tags, all: readonly PoolView[]): Routing {
  const views = all.filter(({ state, server }) => state !== 'up' || server !== undefined);
  const own = views.filter((view) => view.service === service);
  // Its visitors may come by another way, so the node is neither idle nor unused.
  if (own.length === 0 && all.some((view) => view.service === service))
    return { state: 'excluded', reason: 'no pool selects it', isIdle: false, isUnused: false };
  const isOut = ({ server }: PoolView) => isIn(server, 'removed', 'excluded');
  const sendsNothing = (view: PoolView) =>
    view.state === 'down' || view.isLoopbackOnly || isOut(view) || isIn(view.server, 'rejected');
  const accepting = own.filter(({ server }) => isIn(server, 'used', 'checking'));
  const verdicts = own.map((view) =>
    verdictOf(view, { isWithdrawn: isWithdrawn(tags, service), accepting }),
  );
  const [worst = { state: 'unknown' }] = verdicts.sort(
    (one, other) => worstFirst.indexOf(one.state) - worstFirst.indexOf(other.state),
  );
  return {
    ...worst,
    isIdle: own.length > 0 && views.every((view) => isOut(view) && view.server?.requests === 0),
    isUnused: own.length > 0 && views.every(sendsNothing),
    ...(own.length > 0 && { port: portRoutingOf(publishedPorts(tags).get(service), own, views) }),
  };
}

/** Whether one of a service's own pools says that it sends the node requests that can arrive. */
export function isConfirming({ server, isLoopbackOnly }: PoolView): boolean {
  return server?.state === 'used' && !isLoopbackOnly;
}

/** Whether a pool says that it leaves the node out on purpose. */
export function isExcluding({ server }: PoolView, isWithdrawn: boolean): boolean {
  return server?.state === 'excluded' || (server?.state === 'removed' && isWithdrawn);
}

/** Whether a member's tags ask pools to leave out a service, or any service if none is named. */
export function isWithdrawn(tags: Tags, service: string | undefined): boolean {
  if (service !== undefined)
    return isDrained(tags, service) || downServices(tags).includes(service);
  const drained = drainedServices(tags);
  return drained === 'all' || drained.length > 0 || downServices(tags).length > 0;
}

/** Returns a clause on how to go on without a pool's balancer, if `others` include another one. */
export function overrulingHint(
  { balancer }: Pick<PoolView, 'balancer'>,
  others: readonly Pick<PoolView, 'balancer'>[],
): string {
  if (others.every((other) => other.balancer === balancer)) return '';
  return `; if ${balancer} is at fault, run "tserf maintenance ${balancer}"`;
}

/** @param all Also has the pools that have no say, since they may still send requests. */
function portRoutingOf(
  port: number | undefined,
  own: readonly PoolView[],
  all: readonly PoolView[],
): PortRouting {
  const portOf = ({ server }: PoolView) => server?.address?.port;
  const follows = ({ server }: PoolView) => server?.followsPort === true;
  const why = ({ server }: PoolView) =>
    server?.state === 'used' && server.reason !== undefined ? `: ${server.reason}` : '';
  const late = all.find((view) => follows(view) && (portOf(view) ?? port) !== port);
  if (late !== undefined)
    return {
      state: 'moving',
      reason: `${titleOf(late)} still uses port ${portOf(late)}${why(late)}`,
    };
  // Only a pool whose agent has answered has a reason, such as an update that has failed.
  const stuck = own.find(({ state, reason }) => state === 'unknown' && reason !== undefined);
  if (stuck !== undefined)
    return {
      state: 'moving',
      reason: `${titleOf(stuck)} cannot confirm the port: ${stuck.reason}`,
    };
  const silent = own.find(({ state }) => state === 'unknown');
  if (silent !== undefined) return { state: 'unknown', reason: `${titleOf(silent)} is silent` };
  const fixed = all
    .filter((view) => view.server !== undefined && !follows(view))
    .find((view) => own.includes(view) || (port !== undefined && portOf(view) === port));
  if (fixed !== undefined)
    return { state: 'fixed', reason: `${titleOf(fixed)} has a fixed port${why(fixed)}` };
  if (port === undefined) return { state: 'fixed', reason: 'it publishes no port' };
  if (own.some(follows)) return { state: 'followed' };
  return { state: 'fixed', reason: 'none of its load balancers is running' };
}

const worstFirst: readonly Routing['state'][] = [
  'unreachable',
  'rejected',
  'pending',
  'stranded',
  'excluded',
  'restored',
  'unknown',
  'used',
];

/** @param facts `accepting` lists the pools that have nothing against the node. */
function verdictOf(
  view: PoolView,
  {
    isWithdrawn,
    accepting,
  }: { readonly isWithdrawn: boolean; readonly accepting: readonly PoolView[] },
): RoutingVerdict {
  const { balancer, server, removal } = view;
  const pool = titleOf(view);
  if (removal === 'restored')
    return { state: removal, reason: `${pool} may not have finished checking it` };
  // Only a pool whose agent has answered has a reason.
  if (removal === 'stranded' && view.reason !== undefined)
    return { state: removal, reason: `${pool} may not have put it back: ${view.reason}` };
  if (removal === 'stranded') {
    const remedy = `start the agent on ${balancer}, or run "tserf force-leave ${balancer}" if it is gone for good`;
    return { state: removal, reason: `${pool} took it out and then went silent: ${remedy}` };
  }
  if (server === undefined) {
    const unknown = view.reason === undefined ? 'is silent' : `cannot be read (${view.reason})`;
    const trouble = view.state === 'down' ? 'is not running' : unknown;
    const reason = `${pool} ${trouble}, so it is unknown whether visitors can reach this node`;
    return { state: 'unknown', reason: accepting.length > 0 ? undefined : reason };
  }
  if (view.isLoopbackOnly) {
    const problem = `${pool} cannot connect to port ${server.address?.port} of ${server.address?.host}`;
    const hint =
      'the service listens only on localhost (127.0.0.1). Make it listen on all addresses (0.0.0.0)';
    return { state: 'unreachable', reason: `${problem}: ${hint}` };
  }
  const detail = server.reason === undefined ? '' : `: ${server.reason}`;
  switch (server.state) {
    case 'used':
      return { state: 'used' };
    case 'checking':
      return { state: 'pending', reason: `${pool} is still checking it` };
    case 'removed':
      if (isWithdrawn) return { state: 'excluded', reason: `${pool} has taken it out` };
      return { state: 'pending', reason: `${pool} has not put it back` };
    case 'excluded':
      return { state: 'excluded', reason: `${pool} leaves it out${detail}` };
    case 'rejected': {
      const remedy = overrulingHint(view, accepting);
      return { state: 'rejected', reason: `${pool} rejects it${detail}${remedy}` };
    }
  }
}

function isIn(server: PoolServer | undefined, ...states: PoolServer['state'][]): boolean {
  return server !== undefined && states.includes(server.state);
}
