import type { Check } from '@tserf/agent/experimental';
import type { ResourceHealth } from '@tserf/rollout';
import type { AppContext } from './app.js';
import { pathOn } from './health-path.js';

/**
 * Makes a check on the app's port look like a request for its site, because frameworks refuse other
 * hosts and redirect plain HTTP. The site is looked up for each request, and is not one of the app's
 * settings, so a new one needs no restart.
 */
export function siteHealth(
  context: Pick<AppContext, 'site'>,
  { health: check, port }: { health?: Check | undefined; port?: number | undefined },
  healthOf: (check: Check | undefined) => ResourceHealth | undefined,
): ResourceHealth | undefined {
  const health = healthOf(check);
  const path = pathOn(check, port);
  if (health === undefined || check === undefined || path === undefined) return health;
  const own = Object.entries(check.headers).map(([name, value]) => [name.toLowerCase(), value]);
  return {
    ...health,
    path,
    async check(signal) {
      const site = await context.site();
      if (site === undefined) return health.check(signal);
      const { host, protocol } = new URL(site);
      const scheme = protocol.replace(':', '');
      const headers = { host, 'x-forwarded-proto': scheme, ...Object.fromEntries(own) };
      return (healthOf({ ...check, headers }) ?? health).check(signal);
    },
  };
}
