import { ConfigError, throwAll } from '../../config/config-error.js';
import { type ConfigFormat, readConfigFiles } from '../../config/config-files.js';
import { located, mergeLayers } from '../../config/layers.js';
import type { Origin } from '../../config/origin.js';
import { flagOf, type SettingPath } from '../../config/setting.js';
import { mergeHandlerEntries } from '../../handlers/merge-entries.js';
import { rootRefusal } from '../../system/service-user.js';
import { type Settings, type SettingsLayer, settingRows, settingsByKey } from './agent-config.js';
import { type AgentFlags, settingsOfFlags } from './flags.js';
import { instanceLayer } from './instance-layer.js';

export const agentFormat: ConfigFormat<Settings> = {
  // Loaded on demand, so that a start without files is faster.
  loadDecoder: async () => (await import('./decode-settings.js')).decodeFile,
  filesNamedBy,
};

/**
 * Reads all sources of a configuration: the files in their order, then the flags (protocol/agent §4). Flags are checked
 * first, so that a mistake in them is reported before any file is opened. What the settings `ec2.…` ask for comes before
 * the files, so that these have priority.
 *
 * @param options.runsThem The caller is an agent, which runs the scripts that the files name.
 * @throws {ConfigError} with the problems of all files
 */
export async function readLayers(
  flags: AgentFlags,
  { runsThem = false } = {},
): Promise<SettingsLayer[]> {
  const ofFlags: SettingsLayer = { settings: settingsOfFlags(flags), origin: flagOrigin };
  const files = await readConfigFiles(flags.configPaths ?? [], agentFormat, ofFlags.settings);
  throwAll(files.flatMap(({ error }) => error ?? []));
  if (runsThem) refuseUntrusted([...(flags.configPaths ?? []), ...files.map(({ file }) => file)]);
  const ofFiles = files.flatMap(({ layer }) => layer ?? []);
  const { layers, conflicts } = mergeHandlerEntries(ofFiles);
  throwAll(conflicts.map((conflict) => located(conflict, ofFiles)));
  const given = [...layers, ofFlags];
  try {
    const instance = await instanceLayer(mergeLayers(given));
    return instance === undefined ? given : [instance, ...given];
  } catch (error) {
    throw error instanceof ConfigError ? located(error, given) : error;
  }
}

function refuseUntrusted(paths: readonly string[]): void {
  for (const path of paths) {
    const refusal = rootRefusal(path);
    if (refusal !== undefined) throw new ConfigError('BAD_FILE', `Cannot use ${path}: ${refusal}`);
  }
}

function filesNamedBy(settings: Settings): string[] {
  return settingRows.flatMap(([key, { type }]) => {
    const path = settings[key];
    return type === 'file' && path ? [String(path)] : [];
  });
}

function flagOrigin([key]: SettingPath): Origin {
  return { type: 'flag', flag: flagOf(settingsByKey.get(key) ?? {}) ?? key };
}
