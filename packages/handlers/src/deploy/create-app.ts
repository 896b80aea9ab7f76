import type { HandlerContext } from '@tserf/agent/plugin';
import type { AppContext } from './app/app.js';
import { App } from './app/life-cycle.js';
import type { Layer } from './app/options.js';
import { type Location, runtimeKey } from './app/release.js';
import { ReleaseList, releasesFormat } from './app/release-list.js';
import type { Runtime, RuntimeContext } from './app/runtime.js';
import { AppSettings, settingsFormat } from './app/settings.js';
import { ContainerRuntime } from './container/container-runtime.js';
import { lookupFormat } from './container/images.js';
import { HooksRuntime } from './hooks/hooks-runtime.js';
import { SystemdRuntime } from './supervised/systemd-runtime.js';

export type AppFiles = Awaited<ReturnType<typeof openAppFiles>>;

/** Opens the state files of an app. */
export async function openAppFiles(context: Pick<HandlerContext, 'stateFile'>, app: string) {
  return {
    releases: await context.stateFile(`releases-${app}.json`, releasesFormat),
    settings: await context.stateFile(`settings-${app}.json`, settingsFormat),
    lookedUp: await context.stateFile(`lookup-${app}.json`, lookupFormat),
    /** Opens the files that are kept with a release. */
    open: context.stateFile,
  };
}

/** Connects an app's life cycle to its files and runtimes. Each reload creates the app again. */
export function createApp(context: AppContext, entry: Layer, files: AppFiles): App {
  const { name, log } = context;
  const list = new ReleaseList(files.releases);
  const settings = new AppSettings(context, entry, files.settings);
  const runtimeContext: RuntimeContext = {
    name,
    log,
    masking: settings.masking,
    get options() {
      return settings.options;
    },
    optionsOf: (release) => settings.optionsOf(release),
    get activePort() {
      return settings.active?.port;
    },
    get spare() {
      return settings.spare;
    },
  };
  const runtimes = new Map<string, Runtime>();

  function createRuntime(location: Location): Runtime {
    switch (location.runtime) {
      case 'systemd':
        return new SystemdRuntime(runtimeContext, list);
      case 'hooks':
        return new HooksRuntime(runtimeContext, location.dir, { list, stateFile: files.open });
      case 'container':
        return new ContainerRuntime(runtimeContext, { list, lookedUp: files.lookedUp });
    }
  }

  function runtimeAt(location: Location): Runtime {
    const key = runtimeKey(location);
    const runtime = runtimes.get(key) ?? createRuntime(location);
    runtimes.set(key, runtime);
    return runtime;
  }

  return new App(context, entry, { list, settings, runtimeAt });
}
