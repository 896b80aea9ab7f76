import { loadPlugin, type PluginConfig } from './load-plugin.js';
import { type PluginHost, PluginRunner } from './plugin-runner.js';
import { type PluginShape, shapeOf } from './plugin-shape.js';

/** A plugin that was loaded, and whose options are valid. */
export interface PreparedPlugin {
  readonly shape: PluginShape;
  /** Returns `before`, the plugin whose entry was changed, if that takes the new options. */
  create(name: string, host: PluginHost, before: PluginRunner | undefined): PluginRunner;
}

/**
 * Loads a plugin where it will run: a plugin with threads is never loaded into the agent's thread.
 *
 * @throws {PluginError} for the first problem
 */
export async function preparePlugin(config: PluginConfig): Promise<PreparedPlugin> {
  if (config.threads === 0) {
    const loaded = await loadPlugin(config);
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
      const ended = (reason: string) => runner.threadEnded(reason);
      const plugin = { ...loaded, shape, options: { config, dir: host.dir(name), ended } };
      const runner = before?.reconfigure(plugin) ? before : new PluginRunner(plugin, name, host);
      return runner;
    },
  };
}
