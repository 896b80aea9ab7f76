import { reasonOf, withSignal } from '@tserf/agent/experimental';
import { defineProtocol, TserfError, z } from '@tserf/agent/plugin';
import { defineRolloutPlugin, manifestOf, type RolloutContext } from '@tserf/rollout';
import { listenersOn } from '../shared/listeners.js';
import { openRecipient } from '../shared/secrets/recipient.js';
import { Sessions } from '../shared/sessions/sessions.js';
import type { AppContext } from './app/app.js';
import { askPrivacy } from './app/ask-privacy.js';
import { inspectionProtocol, usageLimitMs } from './app/inspection.js';
import type { App } from './app/life-cycle.js';
import { appNameSchema, nameSchema } from './app/names.js';
import { kindOf, optionsSchema } from './app/options.js';
import { assignPorts } from './app/ports.js';
import { serviceOwnersOf } from './app/processes.js';
import { reviewApps } from './app/review.js';
import { appsWithSettings, hasSettings } from './app/settings.js';
import { checkState, repeatCommand } from './check-state.js';
import { Consoles } from './console/consoles.js';
import { discardLeftovers } from './console/leftovers.js';
import { consoleProtocol } from './console/protocol.js';
import { containerProtocol } from './container/protocol.js';
import { TagLookups } from './container/tag-lookups.js';
import { createApp, openAppFiles } from './create-app.js';
import { AppJobs } from './jobs/app-jobs.js';
import { jobsProtocol } from './jobs/protocol.js';
import { logsProtocol } from './logs/protocol.js';
import { logsTask } from './logs/task.js';
import { kind } from './protocol.js';
import { removalProtocol } from './removal/protocol.js';
import { stopApps } from './removal/retirement.js';
import { removalTask } from './removal/task.js';
import { resolveContent } from './resolve-content.js';
import { appOf } from './secrets/names.js';
import { secretsProtocol } from './secrets/protocol.js';
import { Secrets } from './secrets/secrets.js';

/** Interval for checking that each app runs with its current secrets. */
const refreshMs = 10_000;

/**
 * Installs app releases on this node, and coordinates the deploys that `tserf deploy` starts on
 * this agent. Each app runs under systemd (`run`), through your own hooks (`dir`), or in a
 * container (`image`). Not available on Windows.
 *
 * @example
 * ```yaml
 * handlers:
 *   - use: "@tserf/handlers/deploy"
 *     with:
 *       apps:
 *         shop: {} # defined by the tserf.yaml of each release
 * ```
 */
export default defineRolloutPlugin({
  kind,
  // Releases are activated by renaming a symbolic link, and keep their POSIX file modes.
  platforms: ['!win32'],
  options: optionsSchema,
  review: ({ apps }, place) => reviewApps(apps, place),
  checkState,
  repeatCommand,
  files: ({ limits }) => ({
    maxEntries: limits.max_files,
    maxBytes: limits.max_mib * 1_024 ** 2,
    hint: "see the 'limits' option of the deploy plugin",
  }),
  protocol: defineProtocol({
    plugin: kind.plugin,
    requests: { ...secretsProtocol.requests, ...consoleProtocol.requests },
    queries: {
      ...inspectionProtocol.queries,
      ...jobsProtocol.queries,
      ...logsProtocol.queries,
      ...removalProtocol.queries,
      ...containerProtocol.queries,
      ...secretsProtocol.queries,
    },
  }),
  otherRoles: ['logs.*', 'run.*', 'delete-data.*'],
  async setup(context, rollouts) {
    const secrets = new Secrets(context, rollouts, await openRecipient(context));
    const preparations: AppContext['preparations'] = new Map();
    let apps = await appsOf(context, secrets, preparations);
    const isUnsigned = () => context.options.unsigned;
    const logs = new Sessions(context, isUnsigned);
    const removals = new Sessions(context, isUnsigned);
    const leftoversGone = discardLeftovers(apps, context.log);
    const lookups = new TagLookups();
    const jobs = await AppJobs.open(context, { apps: () => apps, standing: rollouts.standing });
    const consoles = new Consoles(context, isUnsigned, jobs);
    return {
      requests: {
        ...secrets.requests,
        async run(poll, call) {
          await leftoversGone;
          return consoles.answer(poll, call, apps.get(poll.app));
        },
      },
      queries: {
        ...secrets.queries,
        inspectApp({ app }) {
          if (apps.has(app)) return 'configured';
          return hasSettings(context.dir, app) ? 'orphaned' : 'absent';
        },
        canStop: ({ app }) => apps.get(app)?.stop !== undefined,
        needsDefinition({ app }) {
          const entry = apps.has(app) ? context.options.apps[app] : undefined;
          return entry !== undefined && kindOf(entry) === 'run' && entry.run === undefined;
        },
        processes: ({ app }) => usageOf(context, apps, app),
        jobs: ({ app }) => jobs.reportsOf(app),
        privacy: ({ app }) => apps.get(app)?.privacy ?? null,
        lostSecrets: async ({ app }) => (await apps.get(app)?.lostSecrets()) ?? null,
        overridden: async ({ app }) => (await apps.get(app)?.overridden()) ?? null,
        logs: (poll, call) => logs.answer(poll, call, logsTask(poll.app, apps.get(poll.app))),
        remove: (poll, call) =>
          removals.answer(poll, call, removalTask(poll, apps.get(poll.app), rollouts)),
        lookUpTag(request) {
          const lookUp = apps.get(request.app)?.lookUp;
          if (lookUp === undefined) return { status: 'not-a-container' };
          return lookups.answer(request, () => lookUp(request.version, context.signal));
        },
      },
      resource(name) {
        const resource = apps.get(name) ?? secrets.resource(name);
        if (resource !== undefined) return resource;
        throw new TserfError('NOT_FOUND', `this node has no app ${name} in its 'apps' option`);
      },
      resourceNames: () => [...apps.keys()],
      serviceOwners: () => serviceOwnersOf(apps),
      admit({ resource, version }) {
        const [issue] =
          updateSchema.safeParse({ app: appOf(resource), version }).error?.issues ?? [];
        if (issue !== undefined)
          throw new TserfError('INVALID', `${issue.path.join('.')} ${issue.message}`);
      },
      resolveContent: (update) => resolveContent(update, context, rollouts),
      async keptManifests() {
        const releases = [...apps.values()].flatMap((app) => app.releases());
        return releases.flatMap((release) => manifestOf(release) ?? []);
      },
      async reconfigure() {
        apps = await appsOf(context, secrets, preparations);
        for (const [name, app] of apps) {
          // Unreadable secrets have a warning of their own.
          const overridden = await app.overridden().catch(() => undefined);
          if (overridden !== undefined) context.log.warn(`${name}: ${overridden}`);
        }
      },
      start() {
        jobs.start();
        void context.supervise('applying secrets', async () => rollouts.refresh(), {
          wait: refreshMs,
        });
        // A node that has just started may have yet to learn what the other members have on record.
        void context.supervise('looking for lost secrets', () => warnOfLostSecrets(context, apps), {
          wait: refreshMs,
          waitsFirst: true,
        });
        void context.supervise(
          'looking for readable releases',
          async () => warnOfReaders(context, apps),
          {
            wait: refreshMs,
          },
        );
      },
      async onRetire() {
        // An app whose entry has been deleted is still running.
        const orphans = (await appsWithSettings(context.dir)).filter((name) => !apps.has(name));
        const entries = Object.fromEntries(orphans.map((name) => [name, {}]));
        return stopApps(
          new Map([...apps, ...(await appsOf(context, secrets, preparations, entries))]),
        );
      },
      async stop() {
        await Promise.all([logs.stop(), removals.stop(), consoles.stop()]);
      },
    };
  },
});

const updateSchema = z.object({ app: appNameSchema, version: nameSchema });

/** The apps that may be deployed to this node, by name. */
async function appsOf(
  context: RolloutContext<z.output<typeof optionsSchema>>,
  secrets: Secrets,
  preparations: AppContext['preparations'],
  entries = context.options.apps,
): Promise<ReadonlyMap<string, App>> {
  const apps = new Map<string, App>();
  const opened = await Promise.all(
    Object.entries(entries).map(async ([name, entry]) => {
      const files = await openAppFiles(context, name);
      return { name, entry, files, activePort: files.settings.salvaged.active?.port };
    }),
  );
  const ports = await assignPorts(opened, async (port) => (await listenersOn(port)).length === 0);
  const appsOnPort = (port: number) =>
    opened.flatMap(({ name, files }) =>
      files.settings.salvaged.active?.port === port ? name : [],
    );
  for (const { name, entry, files } of opened) {
    const sites = () => sitesOf(context, name);
    const appContext = {
      name,
      appsOnPort,
      sites,
      preparations,
      log: context.log,
      secrets: secrets.of(name),
      privacyElsewhere: () => askPrivacy(context, name),
    };
    apps.set(name, createApp({ ...appContext, assignedPort: ports.get(name) }, entry, files));
  }
  return apps;
}

async function warnOfLostSecrets(
  { services, log }: RolloutContext,
  apps: ReadonlyMap<string, App>,
): Promise<void> {
  const problems: string[] = [];
  for (const [name, app] of apps) {
    try {
      const problem = await app.lostSecrets();
      if (problem !== undefined) problems.push(problem);
    } catch (error) {
      // Docker may not be running. A deploy asks again, and reports the failure.
      log.debug(`${name}: cannot tell whether it has lost secrets: ${reasonOf(error)}`);
    }
  }
  services.warn('lost-secrets', problems.join('; ') || undefined);
}

function warnOfReaders({ services }: RolloutContext, apps: ReadonlyMap<string, App>): void {
  const problems = [...apps.values()].flatMap((app) => app.undecidedReaders() ?? []);
  services.warn('readable-releases', problems.join('; ') || undefined);
}

async function usageOf(
  { log, signal }: RolloutContext,
  apps: ReadonlyMap<string, App>,
  only: string | undefined,
) {
  const selected = [...apps].filter(([name]) => (only ?? name) === name);
  const reports = selected.map(async ([name, app]) => {
    try {
      const processes = await withSignal([signal], usageLimitMs, (limited) => app.usage(limited));
      return { app: name, processes };
    } catch (error) {
      log.warn(`${name}: cannot measure its processes: ${reasonOf(error)}`);
      return { app: name, processes: null };
    }
  });
  return Promise.all(reports);
}

async function sitesOf({ inventory }: RolloutContext, app: string): Promise<string[]> {
  const sites = (await inventory()).flatMap((node) => node.sites ?? []);
  return sites.flatMap(({ service, url }) => (service === app ? url : []));
}
