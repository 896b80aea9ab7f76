import { type Check, ResponseError } from '@tserf/agent/experimental';
import { type ResourceHealth, StepError } from '@tserf/rollout';
import type { AppContext } from './app.js';
import { pathOn } from './health-path.js';

/**
 * Makes a check on the app's port look like a request for its site, because frameworks refuse other
 * hosts and redirect plain HTTP. The site is looked up for each request, and is not one of the app's
 * settings, so a new one needs no restart.
 */
export function siteHealth(
  context: Pick<AppContext, 'sites'>,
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
      const sites = (await context.sites()).map((site) => new URL(site));
      const [site] = sites;
      const headers = { ...(site && headersFor(site)), ...Object.fromEntries(own) };
      try {
        return await ((site && healthOf({ ...check, headers })) ?? health).check(signal);
      } catch (error) {
        if (!(error instanceof StepError) || own.some(([name]) => name === 'host')) throw error;
        const status = error.cause instanceof ResponseError ? error.cause.status : undefined;
        const remedy = status && hostRemedy(status, [...new Set(sites.map(({ host }) => host))]);
        throw remedy ? new StepError(`${error.message}; ${remedy}`) : error;
      }
    },
  };
}

function headersFor({ host, protocol }: URL) {
  return { host, 'x-forwarded-proto': protocol.replace(':', '') };
}

/** Says what to do about a status with which frameworks refuse or redirect a host name. */
function hostRemedy(status: number, [first, second]: readonly string[]): string | undefined {
  const isRefusal = [400, 403, 421].includes(status);
  if (second !== undefined && (isRefusal || (status >= 300 && status < 400)))
    return `the check uses the app's first site, so if ${first} only redirects, list ${second} before it in 'sites'`;
  if (!isRefusal) return undefined;
  return first === undefined
    ? "if the app accepts only its own domain, set Host in the check's 'headers'"
    : `the app must accept its site's name, ${first}`;
}
