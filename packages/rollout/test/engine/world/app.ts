import type { StateFiles } from '@tserf/agent/experimental';
import type { AppContext } from '../../../../handlers/src/deploy/app/app.js';
import { App } from '../../../../handlers/src/deploy/app/life-cycle.js';
import { ReleaseList, releasesFormat } from '../../../../handlers/src/deploy/app/release-list.js';
import { AppSettings, settingsFormat } from '../../../../handlers/src/deploy/app/settings.js';
import type { EngineStep, ManagedResource } from '../../../src/host/managed-resource.js';
import type { VersionSpec } from '../../../src/protocol/spec.js';
import type { Files } from '../../../src/resource/files.js';
import type { AcceptedSpec, Overlap, StepContext } from '../../../src/resource/resource.js';
import type { Agent } from './agent.js';
import { second } from './clock.js';
import type { Activation } from './monitor.js';
import { ports } from './pool.js';
import { MemoryRuntime } from './runtime.js';
import type { Service } from './service.js';

/** Simulated specs have no files, but an app requires a manifest. */
const content = { manifest: '0'.repeat(64) };

const accepted = (spec: VersionSpec): AcceptedSpec => ({ ...spec, content });

/** The files of a release without a definition. */
const releaseFiles: Pick<Files, 'readFile'> = { readFile: async () => undefined };

/**
 * Presents the deploy plugin's real `App` to the engine. This only adds the simulated content and
 * the faults that tests ask for, and tells the monitor what the engine calls.
 */
export function appResource(service: Service, agent: Agent, files: StateFiles): ManagedResource {
  const { machine } = service;
  const { monitor, database, verifyMs, migrateMs } = machine.world;
  const store = agent.contentOf('deploy');
  const app = appLoader(service, agent, files);
  const overlap = () => app().overlap as Overlap;

  function stepFor(spec: VersionSpec | undefined, step: EngineStep): StepContext {
    async function fetchFiles() {
      if (spec !== undefined) await store.fetch(spec);
      step.signal.throwIfAborted();
      return releaseFiles as Files;
    }
    return { ...step, fetchFiles };
  }

  function report(direction: Activation['direction'], way: Activation['way'], spec?: VersionSpec) {
    monitor.activating(service, { plugin: 'deploy', spec, direction, way });
    if (direction === 'forward') database.activating(service, spec);
  }

  function reportSwitch(direction: Activation['direction'], port: number) {
    const spec = { version: service.instanceOn(port)?.version };
    monitor.activating(service, { plugin: 'deploy', spec, direction, way: 'overlapping' });
  }

  async function verify(spec: VersionSpec, signal: AbortSignal) {
    service.verifications += 1;
    const step = stepFor(spec, { signal, sources: [], enter() {} });
    const damage = await app().verify(accepted(spec), step);
    await agent.pause(verifyMs ?? 0);
    return damage;
  }

  return {
    service: service.name,
    drainMs: machine.world.drainMsOf(service.name),
    health: { ...service.health('deploy'), check: async (signal) => app().health?.check(signal) },
    get companions() {
      return app().companions;
    },
    get port() {
      return service.pool && app().port;
    },
    refuses: async (spec) =>
      machine.refusal ?? service.refusals.deploy ?? app().refuses(accepted(spec)),
    prepare(spec, step) {
      monitor.fetching(service, spec);
      return app().prepare(accepted(spec), stepFor(spec, step));
    },
    migrate: migrateMs === undefined ? undefined : (spec) => database.migrate(agent, spec),
    activate(spec, step) {
      report('forward', 'in place', spec);
      return app().activate(accepted(spec), stepFor(spec, step));
    },
    restore(spec, step) {
      report('back', 'in place', spec);
      return app().restore(spec && accepted(spec), stepFor(spec, step));
    },
    stop: async (signal) => app().stop?.(signal),
    confirm: (spec) => app().confirm(accepted(spec)),
    describeUndo: (spec) => app().describeUndo(spec && accepted(spec)),
    start: (spec, step) => app().start(spec && accepted(spec), stepFor(spec, step)),
    startCompanions: (spec, step) => app().startCompanions(accepted(spec), stepFor(spec, step)),
    overlap: service.pool && {
      plan: async (spec) =>
        service.obstacle === undefined
          ? overlap().plan(accepted(spec))
          : { obstacle: service.obstacle },
      startSpare(spec, port, step) {
        report('forward', 'overlapping', spec);
        return overlap().startSpare(accepted(spec), port, stepFor(spec, step));
      },
      restoreSpare(spec, port, step) {
        report('back', 'overlapping', spec);
        return overlap().restoreSpare(accepted(spec), port, stepFor(spec, step));
      },
      switchTo(port, step) {
        reportSwitch('forward', port);
        return overlap().switchTo(port, stepFor(undefined, step));
      },
      switchBack(port, step) {
        reportSwitch('back', port);
        return overlap().switchBack(port, stepFor(undefined, step));
      },
      get spare() {
        return overlap().spare;
      },
      stopSpare: (signal) => overlap().stopSpare(signal),
    },
    async prune(specs) {
      store.prune(specs);
      await app().prune(specs.map(accepted));
    },
    find: async (version) => (await app().find(version)) && {},
    isEmpty: () => app().isEmpty(),
    difference: (spec) => app().difference(accepted(spec)),
    isStale: async () =>
      (service.refreshesSettings && service.settings !== service.appliedSettings) ||
      app().isStale(),
    ...(verifyMs !== undefined && { verify }),
    preview: async (spec) => service.preview('deploy', spec),
  };
}

/** Returns a function that creates the app again whenever its settings change, as a reload does. */
function appLoader(service: Service, agent: Agent, files: StateFiles) {
  const { name, machine } = service;
  const tell = (text: string) => machine.world.tell(`${machine.name} app: ${text}`);
  const context: AppContext = {
    name,
    appsOnPort: () => [],
    sites: async () => [],
    privacyElsewhere: async () => [],
    secrets: service.secrets.forApp(),
    preparations: new Map(),
    log: { debug: tell, info: tell, warn: tell, error: tell },
  };
  const runtime = new MemoryRuntime(service, agent);
  const releasesFile = files.openSync(`releases-${name}.json`, releasesFormat);
  const settingsFile = files.openSync(`settings-${name}.json`, settingsFormat);

  function load(mode: string) {
    const entry = {
      run: { web: 'serve', worker: 'work' },
      env: { MODE: mode },
      port: ports[0],
      spare_port: ports[1],
      health_timeout: 4 * second,
    };
    const app = new App(context, entry, {
      list: new ReleaseList(releasesFile),
      settings: new AppSettings(context, entry, settingsFile),
      runtimeAt: () => runtime,
    });
    return { mode, app };
  }

  let loaded = load(service.settings);
  return () => {
    if (loaded.mode !== service.settings) loaded = load(service.settings);
    return loaded.app;
  };
}
