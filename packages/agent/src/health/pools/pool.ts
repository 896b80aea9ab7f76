// What a load balancer's plugin tells the agent. See docs/internals/protocol/pools.md.

/**
 * Does the balancer send requests to a server?
 *
 * - `used`: yes, and it passes the balancer's checks, if there are any.
 * - `checking`: perhaps. The balancer's checks have yet to decide.
 * - `removed`: no, because its member is, or just was, drained, down or absent.
 * - `excluded`: no, because an operator wants it that way.
 * - `rejected`: no, although it should.
 */
export const serverStates = ['used', 'checking', 'removed', 'excluded', 'rejected'] as const;

/** Is the balancer running? One that is `unknown` may still be routing requests. */
export const poolStates = ['up', 'down', 'unknown'] as const;

/** A member that a pool selects, as the balancer treats it right now. */
export interface PoolServer {
  /** The name of the member. */
  readonly node: string;
  readonly state: (typeof serverStates)[number];
  /** Why the server isn't used, or why a `used` one stays on its port. Truncated to 200 characters. */
  readonly reason?: string | undefined;
  /**
   * The IP address and TCP port that the balancer connects to. After the member has published
   * another port, this remains the old one for as long as that may get new requests.
   */
  readonly address?: { readonly host: string; readonly port: number } | undefined;
  /** Whether the pool follows the port that the member publishes for the pool's `service`. */
  readonly followsPort?: boolean | undefined;
  /** The number of requests in progress. Omit it unless the balancer can tell. */
  readonly requests?: number | undefined;
  /** Whether the plugin puts this `removed` server back if the agent shuts down. */
  readonly isRestoredOnStop?: boolean | undefined;
}

/** An address at which visitors reach a pool. Each text is truncated to 200 characters. */
export interface PoolSite {
  /** An origin, such as `https://shop.example.com`. */
  readonly url: string;
  /** Does it answer through the balancer? `down` raises a warning, so report only what lasts. */
  readonly state: (typeof poolStates)[number];
  /** Why it isn't `up`. */
  readonly reason?: string | undefined;
  /** Something that needs attention, such as an expiring certificate. */
  readonly warning?: string | undefined;
  /** Something that may or may not be a mistake. It is only shown. */
  readonly hint?: string | undefined;
}

/** The state of a pool. See `Services.watchPool`. */
export type PoolReading = {
  /**
   * The service behind the pool. A pool without one says nothing about the health of any service,
   * but its servers wait for it whenever they drain.
   */
  readonly service?: string | undefined;
  /** Shown in `tserf status`. Each change is sent to all nodes. */
  readonly sites?: readonly PoolSite[] | undefined;
} & (
  | { readonly state: 'up'; readonly servers: readonly PoolServer[] }
  | { readonly state: 'down' | 'unknown'; readonly reason: string }
);

/**
 * Reads a pool from its balancer. If it throws or takes five seconds, the state is `unknown`.
 * A `routine` reading only feeds the status. A rollout may act on a `requested` one.
 */
export type PoolReader = (
  signal: AbortSignal,
  occasion: 'routine' | 'requested',
) => PoolReading | Promise<PoolReading>;

export type ReadOccasion = Parameters<PoolReader>[1];

interface PoolHeader {
  readonly name: string;
  readonly service?: string | undefined;
  readonly state: PoolReading['state'];
  readonly reason?: string | undefined;
}

/** What a pool says to one member. It has no `server` if it doesn't select that member. */
export interface PoolAnswer extends PoolHeader {
  readonly server?: PoolServer | undefined;
}

/** A pool in its node's inventory entry. */
export interface PublishedPool extends PoolHeader {
  /** The servers that have been unused for a while, although their tags say that they serve. */
  readonly unused: readonly {
    readonly node: string;
    /** An `unselected` node runs the service, but is not one of the pool's servers. */
    readonly state: 'excluded' | 'rejected' | 'unselected';
    readonly reason?: string | undefined;
  }[];
  /** Whether there are more of them than an entry may list. */
  readonly isTruncated: boolean;
  /**
   * The drained, down or absent nodes that the pool uses because it has no others. Undefined while it
   * has others.
   */
  readonly kept?: readonly string[] | undefined;
  readonly sites?: readonly PoolSite[] | undefined;
}

/** `pools`, `unused`, `kept` and `sites` are totals for one node. */
export const poolLimits = { pools: 100, unused: 100, kept: 100, sites: 100, reasonLength: 200 };

/** Bounds `ServiceReport.pools`. Only the first pools of a service, by name, are reported. */
export const reportedPoolLimits = { count: 16, nameLength: 100 };

/** Names a pool within the cluster. */
export function titleOf({ name, balancer }: Record<'name' | 'balancer', string>): string {
  return `${name} on ${balancer}`;
}

/** Filters a service's balancers or pools. One in maintenance has a say only if there is no other. */
export function withSay<T extends { readonly isInMaintenance?: boolean | undefined }>(
  all: readonly T[],
): readonly T[] {
  const active = all.filter(({ isInMaintenance }) => !isInMaintenance);
  return active.length > 0 ? active : all;
}

/** Whether a pool may send requests to a service. */
export function mayRoute(pool: Pick<PoolHeader, 'service'>, service: string): boolean {
  return pool.service === undefined || pool.service === service;
}
