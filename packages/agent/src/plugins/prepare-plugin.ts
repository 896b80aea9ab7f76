import { loadPlugin, type PluginConfig, versionsOf } from './load-plugin.js';
import { type PluginHost, PluginRunner } from './plugin-runner.js';
import { type PluginShape, shapeOf } from './plugin-shape.js';

/** A loaded plugin with validated options. */
export interface PreparedPlugin {
  readonly shape: PluginShape;
  /**
   * Reuses `before`, the plugin's runner from the previous configuration, if it can be reconfigured
   * with the new options. Otherwise creates a new runner.
   */
  create(name: string, host: PluginHost, before: PluginRunner | undefined): PluginRunner;
}

/**
 * Loads a plugin in the thread where it will run. A threaded plugin is never loaded on the main
 * thread.
 *
 * @throws {PluginError} For the first problem.
 */
export async function preparePlugin(config: PluginConfig): Promise<PreparedPlugin> {
  const { references } = config;
  if (config.threads === 0) {
    const loaded = { ...(await loadPlugin(config)), references };
    const shape = { ...shapeOf(loaded.definition), notes: loaded.notes };
    return {
      shape,
      create: (name, host, before) =>
        before?.reconfigure(loaded) ? before : new PluginRunner(loaded, name, host),
    };
  }
  const { loadInThread } = await import('./threaded-plugin.js');
  const { shape, ...loaded } = await loadInThread(config);
  return {
    shape,
    create(name, host, before) {
      const ended = (reason: string) => runner.threadExited(reason);
      const options = { config, file: loaded.file, dir: host.dir(name), ended };
      const versions = versionsOf(config, loaded.file);
      const plugin = { ...loaded, shape, options, references, versions };
      const runner = before?.reconfigure(plugin) ? before : new PluginRunner(plugin, name, host);
      return runner;
    },
  };
}
