import { ConfigError, throwAll } from '../../config/config-error.js';
import { type ConfigFormat, readConfigFiles } from '../../config/config-files.js';
import { located, locating } from '../../config/layers.js';
import type { Origin } from '../../config/origin.js';
import { parseReference, referencesIn } from '../../config/references.js';
import { flagOf, type SettingPath } from '../../config/setting.js';
import type { Reference } from '../../config/source-tree.js';
import { mergeHandlerEntries } from '../../handlers/merge-entries.js';
import { type Settings, type SettingsLayer, settingRows, settingsByKey } from './agent-config.js';
import { type AgentFlags, settingsOfFlags } from './flags.js';
import { instanceLayer } from './instance-layer.js';
import { referencedPath, resolverFor } from './resolve-reference.js';
import { unneededReferences } from './unneeded-references.js';
import { knownSettings, unresolvedIn } from './unresolved.js';
import { type ConfigUse, refuseUntrusted, untrustedPaths } from './untrusted-files.js';

export function agentFormat(use: ConfigUse): ConfigFormat<Settings> {
  return {
    async decode(text, { path, isYaml }) {
      // Loaded on demand, which speeds up startup when there are no files.
      const { decodeFile } = await import('./decode-settings.js');
      return decodeFile(text, { isYaml, resolve: resolverFor(path, use) });
    },
    filesNamedBy,
  };
}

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
  const instance = await locating(given, () => instanceLayer(knownSettings(given)));
  return instance === undefined ? given : [instance, ...given];
}

/** Like `readLayers`, but without this machine's instance metadata. */
export async function readGivenLayers(flags: AgentFlags, use: ConfigUse): Promise<SettingsLayer[]> {
  const fromFlags: SettingsLayer = { settings: settingsOfFlags(flags), origin: flagOrigin };
  const read = await readConfigFiles(flags.configPaths ?? [], agentFormat(use), fromFlags);
  const files = read.map((file) => refuseUntrusted(file, use));
  const ofFiles = files.flatMap(({ layer }) => layer ?? []);
  const unneeded = await unneededReferences([...ofFiles, fromFlags]);
  throwAll([
    ...files.flatMap(({ error }) => error ?? []),
    ...(use === 'run' ? ofFiles.flatMap((layer) => unresolvedErrors(layer, unneeded)) : []),
  ]);
  const { layers, conflicts } = mergeHandlerEntries(ofFiles);
  throwAll(conflicts.map((conflict) => located(conflict, ofFiles)));
  if (use === 'run') throwAll(untrustedPaths([...layers, fromFlags]));
  return [...layers, fromFlags];
}

function unresolvedErrors(layer: SettingsLayer, unneeded: ReadonlySet<Reference>): ConfigError[] {
  return unresolvedIn(layer, 'cannot be resolved', unneeded).map(
    (line) => new ConfigError('UNRESOLVED_REFERENCE', line),
  );
}

function filesNamedBy({ settings, file }: SettingsLayer): string[] {
  const bySettings = settingRows.flatMap(([key, { type }]) => {
    const path = settings[key];
    return type === 'file' && path ? [String(path)] : [];
  });
  const byReferences = referencesIn(file?.root).flatMap(({ text }) => {
    const referent = parseReference(text);
    return file && referent?.source === 'file' ? [referencedPath(file.path, referent.name)] : [];
  });
  return [...bySettings, ...byReferences];
}

function flagOrigin([key]: SettingPath): Origin {
  return { type: 'flag', flag: flagOf(settingsByKey.get(key) ?? {}) ?? key };
}
