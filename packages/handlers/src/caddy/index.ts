import { nextSecond, pause, plural, problemText, reasonOf } from '@tserf/agent/experimental';
import {
  defineHandler,
  type HandlerContext,
  type HandlerDefinition,
  TserfError,
} from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import { keptFilesOf } from '../shared/kept-files.js';
import { keepPool } from '../shared/pool/pool-keeper.js';
import { Caddy } from './caddy.js';
import { CaddyPool } from './caddy-pool.js';
import { LocalPorts, localHost } from './local-ports.js';
import { keepOnlyMarkers, rereadMs } from './markers.js';
import { type CaddyOptions, fileServerNotes, optionsSchema, sitesOf } from './options.js';
import { watchSite } from './site-watch.js';
import { explainRefusal, type SitesFile, sitesFile } from './sites-file.js';

type Context = HandlerContext<CaddyOptions>;

/** How long a site that moves to another app waits for that app's markers. */
const fillLimitMs = 5_000;

/** Short enough that a Caddy which has just been installed gets its sites soon. */
const retryMs = 9_000;

/** Silence is reported once it has lasted this long, which a restart of Caddy doesn't. */
const lastingMs = 5_000;

/** The signal of the entry that last used each directory. */
const claims = new Map<string, AbortSignal>();

/**
 * Serves apps over HTTPS through the Caddy on this node, which obtains the certificates.
 *
 * @example
 * ```yaml
 * handlers:
 *   - use: "@tserf/handlers/caddy"
 *     with: { sites: { shop.example.com: shop } }
 * ```
 */
const handler: HandlerDefinition<typeof optionsSchema> = defineHandler({
  name: 'caddy',
  // The name of a marker contains a colon.
  platforms: ['!win32'],
  options: optionsSchema,
  review: (options) => ({ notes: fileServerNotes(options) }),
  async setup(context) {
    const caddy = new Caddy(context.options, keptFilesOf(context));
    // Two entries would overwrite each other's sites, and keep reloading Caddy.
    if (claims.get(caddy.dir)?.aborted === false)
      throw new TserfError('MISCONFIGURED', 'another entry drives this Caddy: merge their sites');
    claims.set(caddy.dir, context.signal);

    const problems = new Map<object, string | undefined>([[caddy, undefined]]);
    const contextOf = (part: object): Context => ({
      ...context,
      problem(text) {
        problems.set(part, text);
        context.problem(problemText([...problems.values()].flatMap((each) => each ?? [])));
      },
    });
    const services = new Set(sitesOf(context.options).map(({ service }) => service));
    const localPorts = new LocalPorts(context.options.owners);
    await localPorts.update();
    const pools = [...services].map(
      (name) => new CaddyPool(name, caddy, localPorts, () => membersOf(context)),
    );
    const loading = keepLoaded(contextOf(caddy), caddy, pools);
    const guard = async () => {
      await localPorts.update();
      if (caddy.hasDir) for (const pool of pools) await pool.dropTakenPorts();
    };
    const guarding = context.supervise('checking the ports', guard, { wait: nextSecond });
    const keepers = await Promise.all(pools.map((pool) => keepServers(contextOf(pool), pool)));
    return {
      onMembers() {
        for (const keeper of keepers) keeper.onMembers();
      },
      async stop() {
        await Promise.all([loading, guarding, ...keepers.map((keeper) => keeper.stop())]);
      },
    };
  },
});
export default handler;

/** Keeps Caddy's configuration in line with the options. Resolves once the plugin has stopped. */
function keepLoaded(context: Context, caddy: Caddy, pools: readonly CaddyPool[]): Promise<void> {
  const markers = pools.map((pool) => pool.markers);
  const sites = pools.flatMap((pool) =>
    sitesFor(context, pool).map((site) => ({ ...site, markers: pool.markers })),
  );
  const fillByMs = performance.now() + fillLimitMs;
  let silentSinceMs: number | undefined;
  /** The last complete load. Of the inputs of the file, only the capacities can change. */
  let loaded:
    | { readonly file: SitesFile; readonly capacities: string; readonly atMs: number }
    | undefined;
  const currentCapacities = () => markers.map(({ capacity }) => capacity).join();

  async function isUpToDate(signal: AbortSignal): Promise<boolean> {
    if (loaded?.capacities !== currentCapacities()) return false;
    return performance.now() - loaded.atMs < rereadMs && caddy.hasAllSites(signal);
  }

  async function load(signal: AbortSignal): Promise<void> {
    const before = loaded;
    loaded = undefined;
    await caddy.createDir(signal);
    for (const pool of pools) {
      // Reading the markers also updates their capacity.
      const isUnfilled = await pool.isUnfilled();
      if (isUnfilled && performance.now() < fillByMs) return;
    }
    const capacities = currentCapacities();
    const file = before?.capacities === capacities ? before.file : sitesFile(sites);
    if (await caddy.load(file, signal))
      context.log.info(`reloaded Caddy with ${plural(sites.length, 'site')}`);
    await keepOnlyMarkers(caddy.dir, markers);
    loaded = { file, capacities, atMs: performance.now() };
  }

  /** A silent Caddy may just be restarting, but a refusal lasts, and fails `tserf setup`. */
  function report({ silence, refusal }: { silence?: string; refusal?: string }): void {
    const nowMs = performance.now();
    silentSinceMs = silence === undefined ? undefined : (silentSinceMs ?? nowMs);
    const hasLasted = silentSinceMs !== undefined && nowMs - silentSinceMs >= lastingMs;
    context.problem(hasLasted ? silence : undefined);
    context.services.warn('sites', refusal && `cannot configure Caddy: ${explainRefusal(refusal)}`);
    caddy.hasOutcome ||= (loaded ?? silence ?? refusal) !== undefined;
  }

  async function configure(signal: AbortSignal): Promise<void> {
    try {
      if (!(await isUpToDate(signal))) await load(signal);
      report({});
    } catch (error) {
      if (signal.aborted) return;
      const isSilent = error instanceof TserfError && error.code === 'UNREACHABLE';
      report(isSilent ? { silence: reasonOf(error) } : { refusal: reasonOf(error) });
      // Asking again takes no reload, and ends the problem as soon as Caddy is back.
      if (!isSilent) await pause(retryMs, signal);
    }
  }

  return context.supervise('configuring Caddy', configure, { wait: nextSecond });
}

function keepServers(context: Context, pool: CaddyPool) {
  const { select, max_loss } = context.options;
  const options = { select, max_loss, service: pool.service };
  const watches = sitesFor(context, pool).map((site) => watchSite(context, site, pool));
  pool.sites = () => watches.map((latest) => latest());
  return keepPool({ ...context, options, members: () => membersOf(context) }, [pool]);
}

function sitesFor({ options }: Context, pool: CaddyPool) {
  return sitesOf(options).filter(({ service }) => service === pool.service);
}

function membersOf({ members, self }: Context): SerfMember[] {
  return members().map((it) => (it.name === self.name ? { ...it, address: localHost } : it));
}
