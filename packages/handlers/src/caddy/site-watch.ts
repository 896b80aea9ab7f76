import {
  abortable,
  joinHostPort,
  nextSecond,
  type PoolSite,
  reasonOf,
  withSignal,
} from '@tserf/agent/experimental';
import { type HandlerContext, httpRequest, type InventoryNode } from '@tserf/agent/plugin';
import type { CaddyPool } from './caddy-pool.js';
import { type Certificate, judgeCertificate, readCertificate } from './certificate.js';
import { dnsHint } from './dns-hint.js';
import type { CaddyOptions, Site } from './options.js';

type Verdict = Omit<PoolSite, 'url'>;

/** How often a site that answers is visited. Any other is visited every second. */
const intervalMs = 10_000;
/** The loop wakes once a second, and takes the tick that is closest to the due time. */
const halfTickMs = 500;
const visitLimitMs = 10_000;
const lookupIntervalMs = 60_000;

/** A failure is reported once it has lasted this long, which a reload or restart doesn't. */
const lastingMs = 3_000;

/** Visits a site through Caddy until the plugin stops. Returns a function for the latest result. */
export function watchSite(
  context: HandlerContext<CaddyOptions>,
  site: Site,
  pool: CaddyPool,
): () => PoolSite {
  const { self, supervise } = context;
  const { origin, hostname } = site.url;
  const visit = visitorOf(context, site, pool);
  let verdict: Verdict = { state: 'unknown', reason: 'it has not been checked yet' };
  let failingSinceMs: number | undefined;
  let dueMs = 0;
  let nameHint: string | undefined;

  async function check(stopping: AbortSignal): Promise<void> {
    if (performance.now() < dueMs && pool.hasServer) return;
    const result = await withSignal([stopping], visitLimitMs, (signal) =>
      visit(signal).catch(
        (error): Verdict => ({
          state: 'down',
          reason: signal.aborted ? 'no response in time' : reasonOf(error),
        }),
      ),
    );
    const nowMs = performance.now();
    dueMs = result.state === 'up' ? nowMs + intervalMs - halfTickMs : 0;
    failingSinceMs = result.state === 'down' ? (failingSinceMs ?? nowMs) : undefined;
    if (failingSinceMs === undefined || nowMs - failingSinceMs >= lastingMs) verdict = result;
  }

  async function lookUp(signal: AbortSignal): Promise<void> {
    nameHint = await abortable(signal, () => dnsHint(hostname, self.address));
  }

  void supervise(`checking ${origin}`, check, { wait: nextSecond });
  void supervise(`looking up ${hostname}`, lookUp, { wait: lookupIntervalMs });
  return () => {
    const hint = [nameHint, verdict.hint].filter(Boolean).join('; ');
    return { url: origin, ...verdict, ...(hint && { hint }) };
  };
}

function visitorOf(
  { options: { address }, inventory }: HandlerContext<CaddyOptions>,
  { url, service, check }: Site,
  pool: CaddyPool,
): (signal: AbortSignal) => Promise<Verdict> {
  const isSecure = url.protocol === 'https:';
  const endpoint = joinHostPort(address, Number(url.port) || (isSecure ? 443 : 80));
  /** Saves a handshake for as long as each response comes with the same certificate. */
  let confirmed: Certificate | undefined;

  return async function visit(signal): Promise<Verdict> {
    const known = confirmed;
    confirmed = undefined;
    const certificate = isSecure
      ? (known ?? (await readCertificate(url, address, signal)))
      : undefined;
    const verdict: Verdict = isSecure ? judgeCertificate(certificate, Date.now()) : { state: 'up' };
    if (verdict.state === 'down') return verdict;
    // The state of the service already says why, and alerts if it has to.
    if (!pool.hasServer)
      return { ...verdict, state: 'unknown', reason: `no node serves ${service}` };
    const path = check ?? healthPathOf(pool, await inventory()) ?? '/';
    const response = await httpRequest(`${url.protocol}//${endpoint}${path}`, {
      headers: { host: url.host },
      redirects: 'none',
      direct: true,
      insecure: true,
      signal,
    });
    response.close();
    if (response.certificateExpiresAtMs === certificate?.untilMs) confirmed = certificate;
    else if (known !== undefined) return visit(signal);
    // Django answers like this for a domain that is not in its ALLOWED_HOSTS.
    if (response.status === 400)
      return { ...verdict, hint: `${path} has status 400 (does ${service} accept this domain?)` };
    if (response.status < 500) return verdict;
    return { ...verdict, state: 'down', reason: `status ${response.status}` };
  };
}

/** Only a member that gets the site's requests anyway has a say in what is requested. */
function healthPathOf(pool: CaddyPool, nodes: readonly InventoryNode[]): string | undefined {
  const services = nodes.flatMap(({ name, services }) => (pool.uses(name) ? services : []));
  return services.find(({ name, healthPath }) => name === pool.service && healthPath)?.healthPath;
}
