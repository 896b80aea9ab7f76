import { throwAll } from '../../config/config-error.js';
import { type ConfigFormat, readConfigFiles } from '../../config/config-files.js';
import { located, locating, mergeLayers } from '../../config/layers.js';
import type { Origin } from '../../config/origin.js';
import { flagOf, type SettingPath } from '../../config/setting.js';
import { mergeHandlerEntries } from '../../handlers/merge-entries.js';
import { type Settings, type SettingsLayer, settingRows, settingsByKey } from './agent-config.js';
import { type AgentFlags, settingsOfFlags } from './flags.js';
import { instanceLayer } from './instance-layer.js';
import { type ConfigUse, refuseUntrusted, untrustedPaths } from './untrusted-files.js';

export const agentFormat: ConfigFormat<Settings> = {
  // Loaded on demand, which speeds up startup when there are no files.
  loadDecoder: async () => (await import('./decode-settings.js')).decodeFile,
  filesNamedBy,
};

/**
 * Reads all configuration sources: the files in order, then the flags (protocol/agent §4). Flags
 * are validated first so that errors in them are reported before any file is opened. Values from
 * `ec2.…` metadata form the lowest layer, so files override them.
 *
 * @throws {ConfigError} Listing the problems in all files.
 */
export async function readLayers(
  flags: AgentFlags,
  use: ConfigUse = 'run',
): Promise<SettingsLayer[]> {
  const given = await readGivenLayers(flags, use);
  const instance = await locating(given, () => instanceLayer(mergeLayers(given)));
  return instance === undefined ? given : [instance, ...given];
}

/** Like `readLayers`, but without this machine's instance metadata. */
export async function readGivenLayers(flags: AgentFlags, use: ConfigUse): Promise<SettingsLayer[]> {
  const fromFlags: SettingsLayer = { settings: settingsOfFlags(flags), origin: flagOrigin };
  const read = await readConfigFiles(flags.configPaths ?? [], agentFormat, fromFlags.settings);
  const files = read.map((file) => refuseUntrusted(file, use));
  throwAll(files.flatMap(({ error }) => error ?? []));
  const ofFiles = files.flatMap(({ layer }) => layer ?? []);
  const { layers, conflicts } = mergeHandlerEntries(ofFiles);
  throwAll(conflicts.map((conflict) => located(conflict, ofFiles)));
  if (use === 'run') throwAll(untrustedPaths([...layers, fromFlags]));
  return [...layers, fromFlags];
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
