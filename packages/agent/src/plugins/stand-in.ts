import { type PluginConfig, PluginError } from './load-plugin.js';
import { PluginRunner } from './plugin-runner.js';
import { type PluginShape, shapeOf } from './plugin-shape.js';
import { type PreparedPlugin, preparePlugin } from './prepare-plugin.js';

/**
 * Takes the place of a plugin whose code can't be loaded, so that it is reported like any other whose
 * `setup` fails. Nothing is known about it, so it counts as privileged.
 */
export function standInFor({ use }: PluginConfig, { message }: PluginError): PreparedPlugin {
  const definition = {
    name: use,
    setup(): never {
      throw new Error(`${message} (repair it, and restart the agent)`);
    },
  };
  return {
    shape: { ...shapeOf(definition), privileged: true },
    create: (name, host) => new PluginRunner({ file: '', definition, options: {} }, name, host),
  };
}

/** Returns what a plugin says about itself, for a node that doesn't run it. */
export async function describePlugin(config: PluginConfig): Promise<PluginShape> {
  const { use, dir, threads } = config;
  try {
    const bare = { use, dir, threads, with: undefined, isForOtherHost: true, skipsOptions: true };
    return (await preparePlugin(bare)).shape;
  } catch (error) {
    if (!(error instanceof PluginError)) throw error;
    return standInFor(config, error).shape;
  }
}
