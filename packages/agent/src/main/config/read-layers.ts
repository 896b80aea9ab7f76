import { ConfigError, throwAll } from '../../config/config-error.js';
import { type ConfigFormat, readConfigFiles } from '../../config/config-files.js';
import { located, locating, mergeLayers } from '../../config/layers.js';
import type { Origin } from '../../config/origin.js';
import { flagOf, type SettingPath } from '../../config/setting.js';
import { mergeHandlerEntries } from '../../handlers/merge-entries.js';
import { rootRefusal } from '../../system/service-user.js';
import { type Settings, type SettingsLayer, settingRows, settingsByKey } from './agent-config.js';
import { type AgentFlags, settingsOfFlags } from './flags.js';
import { instanceLayer } from './instance-layer.js';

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
 * @param options.runsScripts Whether the caller is an agent, which will run the scripts that the
 *   files refer to.
 * @throws {ConfigError} Listing the problems in all files.
 */
export async function readLayers(
  flags: AgentFlags,
  options?: { readonly runsScripts: boolean },
): Promise<SettingsLayer[]> {
  const given = await readGivenLayers(flags, options);
  const instance = await locating(given, () => instanceLayer(mergeLayers(given)));
  return instance === undefined ? given : [instance, ...given];
}

/** Like `readLayers`, but without this machine's instance metadata. */
export async function readGivenLayers(
  flags: AgentFlags,
  { runsScripts = false } = {},
): Promise<SettingsLayer[]> {
  const fromFlags: SettingsLayer = { settings: settingsOfFlags(flags), origin: flagOrigin };
  const files = await readConfigFiles(flags.configPaths ?? [], agentFormat, fromFlags.settings);
  throwAll(files.flatMap(({ error }) => error ?? []));
  if (runsScripts)
    refuseUntrusted([...(flags.configPaths ?? []), ...files.map(({ file }) => file)]);
  const ofFiles = files.flatMap(({ layer }) => layer ?? []);
  const { layers, conflicts } = mergeHandlerEntries(ofFiles);
  throwAll(conflicts.map((conflict) => located(conflict, ofFiles)));
  return [...layers, fromFlags];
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
