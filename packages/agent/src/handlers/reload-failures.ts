import { formatGoDuration, within } from '@tserf/core/internal';
import type { ReloadFailures } from '../node/service.js';
import type { PluginRunner } from '../plugins/plugin-runner.js';

/**
 * Describes each plugin that has not taken its options within `limitMs`. One that was already
 * failing is only a warning, so that it doesn't stand in the way of unrelated changes.
 *
 * @param configured Those of `all` whose entries the reload has added or changed.
 */
export async function reloadFailures(
  all: readonly PluginRunner[],
  configured: readonly PluginRunner[],
  limitMs: number,
): Promise<ReloadFailures> {
  const slow = `it is still starting after ${formatGoDuration(limitMs)}`;
  const describe = async (plugins: readonly PluginRunner[], state: string) => {
    const lines = plugins.map(async (plugin) => {
      const settled = plugin.settled().then(() => plugin.failure);
      const failure = await within(limitMs, settled, slow);
      return failure === undefined ? [] : [`The plugin '${plugin.name}' is ${state}: ${failure}`];
    });
    return (await Promise.all(lines)).flat();
  };
  const failing = all.filter((each) => each.failure !== undefined && !configured.includes(each));
  const [errors, warnings] = await Promise.all([
    describe(configured, 'not working'),
    describe(failing, 'still not working'),
  ]);
  return { errors, warnings };
}
