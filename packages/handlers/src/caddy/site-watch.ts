import {
  abortable,
  joinHostPort,
  type PoolSite,
  reasonOf,
  withSignal,
} from '@tserf/agent/experimental';
import { type HandlerContext, httpRequest } from '@tserf/agent/plugin';
import type { CaddyPool } from './caddy-pool.js';
import { judgeCertificate, readCertificate } from './certificate.js';
import { dnsHint } from './dns-hint.js';
import type { CaddyOptions, Site } from './options.js';

type Verdict = Omit<PoolSite, 'url'>;

/** How often a site that answers is visited. Any other is visited every second. */
const intervalMs = 10_000;
const visitLimitMs = 10_000;
const lookupIntervalMs = 60_000;

/** A failure is reported once it has lasted this long, which a reload or restart doesn't. */
const lastingMs = 3_000;

/** Visits a site through Caddy until the plugin stops. Returns a function for the latest result. */
export function watchSite(
  { options, self, supervise }: HandlerContext<CaddyOptions>,
  site: Site,
  pool: CaddyPool,
): () => PoolSite {
  const { origin, hostname } = site.url;
  let verdict: Verdict = { state: 'unknown', reason: 'it has not been checked yet' };
  let failingSinceMs: number | undefined;
  let dueMs = 0;
  let nameHint: string | undefined;

  async function check(stopping: AbortSignal): Promise<void> {
    if (performance.now() < dueMs && pool.hasServer) return;
    const result = await withSignal([stopping], visitLimitMs, (signal) =>
      visit(site, options.address, pool, signal).catch(
        (error): Verdict => ({
          state: 'down',
          reason: signal.aborted ? 'no response in time' : reasonOf(error),
        }),
      ),
    );
    const nowMs = performance.now();
    dueMs = result.state === 'up' ? nowMs + intervalMs : 0;
    failingSinceMs = result.state === 'down' ? (failingSinceMs ?? nowMs) : undefined;
    if (failingSinceMs === undefined || nowMs - failingSinceMs >= lastingMs) verdict = result;
  }

  async function lookUp(signal: AbortSignal): Promise<void> {
    nameHint = await abortable(signal, () => dnsHint(hostname, self.address));
  }

  void supervise(`checking ${origin}`, check);
  void supervise(`looking up ${hostname}`, lookUp, { wait: lookupIntervalMs });
  return () => {
    const hint = [nameHint, verdict.hint].filter(Boolean).join('; ');
    return { url: origin, ...verdict, ...(hint && { hint }) };
  };
}

async function visit(
  { url, service, check = '/' }: Site,
  address: string,
  { hasServer }: CaddyPool,
  signal: AbortSignal,
): Promise<Verdict> {
  const isSecure = url.protocol === 'https:';
  const verdict: Verdict = isSecure
    ? judgeCertificate(await readCertificate(url, address, signal), Date.now())
    : { state: 'up' };
  if (verdict.state === 'down') return verdict;
  // The state of the service already says why, and alerts if it has to.
  if (!hasServer) return { ...verdict, state: 'unknown', reason: `no node serves ${service}` };
  const endpoint = joinHostPort(address, Number(url.port) || (isSecure ? 443 : 80));
  const response = await httpRequest(`${url.protocol}//${endpoint}${check}`, {
    headers: { host: url.host },
    redirects: 'none',
    direct: true,
    insecure: true,
    signal,
  });
  response.close();
  // Django answers like this for a domain that is not in its ALLOWED_HOSTS.
  if (response.status === 400)
    return { ...verdict, hint: `${check} has status 400 (does ${service} accept this domain?)` };
  if (response.status < 500) return verdict;
  return { ...verdict, state: 'down', reason: `status ${response.status}` };
}
