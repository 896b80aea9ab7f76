import { missingKey } from '../../auth/gossip-key.js';
import { type ConfigError, throwAll } from '../../config/config-error.js';
import { located, locating, mergeLayers, sourceOf } from '../../config/layers.js';
import { referencesIn } from '../../config/references.js';
import { resolveAddresses } from './addresses.js';
import {
  type AgentConfig,
  reloadableOf,
  type Settings,
  type SettingsLayer,
} from './agent-config.js';
import { type CheckOptions, roleWarnings, settingsProblems, warningsOf } from './check-settings.js';
import type { AgentFlags } from './flags.js';
import { configOf, joinLists } from './make-config.js';
import { readGivenLayers, readLayers } from './read-layers.js';
import { defaultNodeName } from './saved-name.js';
import { knownSettings, mayBeAboutStandIn } from './unresolved.js';

/**
 * Builds a validated configuration from defaults, files and flags (protocol/agent §4). `notice` is
 * called with each warning.
 *
 * @throws {ConfigError} With all invalid values, or for the first address or provider that cannot
 *   be resolved.
 */
export async function resolveConfig(
  flags: AgentFlags,
  notice: (line: string) => void,
): Promise<AgentConfig> {
  return resolveLayers(await readLayers(flags), notice);
}

/** Like `resolveConfig`, but for sources that have already been read. */
export async function resolveLayers(
  layers: readonly SettingsLayer[],
  notice: (line: string) => void,
  options: Pick<CheckOptions, 'scope'> = {},
): Promise<AgentConfig> {
  for (const warning of warningsOf(layers, layers.at(-1))) notice(warning);
  const problems: ConfigError[] = [];
  for await (const problem of settingsProblems(layers, options)) {
    if (isReportedAtStart(problem, layers) || mayBeAboutStandIn(problem, layers)) continue;
    problems.push(located(problem, layers));
  }
  throwAll(problems);
  for (const warning of await roleWarnings(layers)) notice(warning);
  return locating(layers, async () => {
    const addresses = await resolveAddresses(knownSettings(layers), notice);
    return { ...(await namedConfigOf(layers, addresses)), ...(await joinLists(layers, refuse)) };
  });
}

/**
 * Returns the merged settings from files and flags, even if an agent could not start with them.
 * References are not resolved.
 *
 * @throws {ConfigError} If a file cannot be read.
 */
export async function readSettings(flags: AgentFlags): Promise<Settings> {
  return mergeLayers(await readGivenLayers(flags, 'read'));
}

/**
 * Builds the configuration that the files and flags describe. Unlike `resolveConfig`, it loads no
 * plugins or providers, resolves no references, does little validation, and ignores a node name
 * saved in `data_dir`.
 *
 * @throws {ConfigError} If a file cannot be read or an address cannot be resolved.
 */
export async function readConfig(flags: AgentFlags): Promise<AgentConfig> {
  const layers = await readLayers(flags, 'read');
  const settings = mergeLayers(layers);
  return locating(layers, async () => ({
    ...configOf(layers, await resolveAddresses(knownSettings(layers), () => {})),
    startJoin: settings.start_join ?? [],
    retryJoin: settings.retry_join ?? [],
  }));
}

/** The active configuration, and the settings that it was built from. */
export interface ConfigInUse {
  readonly config: AgentConfig;
  readonly settings: Settings;
}

/**
 * Builds the configuration that a restart would produce, except that addresses are not resolved
 * again. As in Serf, an invalid log level is reported to `rejected` and the current one is kept.
 * Any other problem is an error.
 *
 * @throws {ConfigError}
 */
export async function reloadConfig(
  layers: readonly SettingsLayer[],
  inUse: AgentConfig,
  notice: (line: string) => void,
  rejected = notice,
): Promise<ConfigInUse> {
  return locating(layers, async () => {
    let kept: Partial<AgentConfig> = {};
    for await (const problem of settingsProblems(layers)) {
      if (problem.path?.[0] !== 'log_level') throw problem;
      rejected(located(problem, layers).message);
      kept = { logLevel: inUse.logLevel };
    }
    const joins = await joinLists(layers, refuse);
    for (const warning of warningsOf(layers, layers.at(-1))) notice(warning);
    for (const warning of await roleWarnings(layers)) notice(warning);
    const config = { ...(await namedConfigOf(layers, inUse)), ...joins, ...kept };
    // The file may have a key or an address that only a restart applies.
    const problem = missingKey({ ...inUse, ...reloadableOf(config) }, 'reload');
    if (problem !== undefined) throw problem;
    return { settings: mergeLayers(layers), config };
  });
}

async function namedConfigOf(
  layers: readonly SettingsLayer[],
  addresses: Pick<AgentConfig, 'bind' | 'advertise'>,
): Promise<AgentConfig> {
  const config = configOf(layers, addresses);
  return mergeLayers(layers).node_name
    ? config
    : { ...config, node: await defaultNodeName(config) };
}

/** Startup reports these problems in Serf's wording, which cannot name a reference. */
function isReportedAtStart({ code, path }: ConfigError, layers: readonly SettingsLayer[]): boolean {
  return code === 'BAD_START' && referencesIn(path && sourceOf(layers, path)).length === 0;
}

function refuse(problem: ConfigError): never {
  throw problem;
}
