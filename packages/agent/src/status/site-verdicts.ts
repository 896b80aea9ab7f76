// See docs/internals/protocol/pools.md, "Sites".

import { byCodePoint, shortList } from '@tserf/core/internal';
import type { PublishedPool } from '../health/pools/pool.js';
import { isRunning, type PlacedPool, troubleOf } from './pool-verdicts.js';
import type { InventoryNode, ServiceSummary } from './protocol.js';

/**
 * Lists the sites of a service's pools in their configured order, which starts with the main one.
 * What a silent balancer last said proves nothing.
 */
export function sitesOf(pools: readonly PlacedPool[]): NonNullable<ServiceSummary['sites']> {
  const ordered = pools.toSorted((a, b) => byCodePoint(a.balancer, b.balancer));
  const sites = ordered.flatMap((pool) =>
    (pool.sites ?? []).map((site) => {
      const { balancer, isAbsent, state } = pool;
      if (isRunning(pool)) return { ...site, balancer };
      const reason = troubleOf(pool);
      return { url: site.url, balancer, state: isAbsent ? 'unknown' : state, reason } as const;
    }),
  );
  const urls = new Set(sites.map(({ url }) => url));
  return [...urls].flatMap((url) => sites.filter((site) => site.url === url));
}

export function inventorySites(pools: readonly PublishedPool[]): Pick<InventoryNode, 'sites'> {
  const all = pools.flatMap(({ service, sites = [] }) =>
    service === undefined ? [] : sites.map(({ url }) => ({ url, service })),
  );
  return all.length > 0 ? { sites: all } : {};
}

/** A balancer that isn't running needs no warning about its sites, because it is reported already. */
export function siteWarning(pools: readonly PlacedPool[]): string | undefined {
  const sites = sitesOf(pools.filter((pool) => isRunning(pool) && !pool.isInMaintenance));
  const problems = sites.flatMap(({ url, balancer, state, reason, warning }) => {
    if (state === 'down') return `${url} is down on ${balancer}${reason ? `: ${reason}` : ''}`;
    return warning === undefined ? [] : `${url} on ${balancer}: ${warning}`;
  });
  return problems.length > 0 ? shortList(problems, 2) : undefined;
}
