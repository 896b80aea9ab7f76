// The part of `tserf config check` that reads `data_dir`. See docs/guides/upgrading.md.
import { readdir } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { errorCode, systemErrorText } from '@tserf/core/internal';
import { mergeLayers } from '../../config/layers.js';
import { loadablePlugins } from '../../handlers/check-settings.js';
import { isBuiltIn, isPlugin } from '../../handlers/handler-config.js';
import { selectHandlers } from '../../handlers/select-handlers.js';
import { type StateFindings, unchecked } from '../../state/state-check.js';
import { dataDirOf, nodeOfDir } from '../../system/data-dir.js';
import { rootRefusal } from '../../system/root-trust.js';
import { type AgentConfig, defaultConfig, type SettingsLayer } from './agent-config.js';
import { configOf } from './make-config.js';
import { defaultNodeName } from './saved-name.js';
import { knownSettings } from './unresolved.js';

/**
 * Has each plugin check its stored state, without changing it.
 *
 * @param layers A valid configuration, with its handler entries merged.
 * @param defaultDataDir Where the agent keeps its state without `data_dir`, if this process can't tell.
 * @throws {ConfigError} If a variable that the agent reads has an invalid value.
 */
export async function checkState(
  layers: readonly SettingsLayer[],
  defaultDataDir: string | undefined,
): Promise<StateFindings> {
  const given = configOf(layers, defaultConfig);
  if (!given.handlers.some(({ runs }) => isPlugin(runs))) return findingsOf([]);
  const config = { ...given, dataDir: given.dataDir ?? defaultDataDir };
  const settings = mergeLayers(layers);
  const known = knownSettings(layers);
  if (settings.data_dir !== known.data_dir) return unchecked('data_dir', 'it is a reference');

  const root = dirname(dataDirOf(config));
  let names: string[];
  try {
    names = await readdir(root);
    const refusal = rootRefusal(root);
    if (refusal !== undefined) return unchecked(root, refusal);
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return findingsOf([]);
    return unchecked(root, `${systemErrorText(error)} (run this command as the agent's user)`);
  }
  // If only the agent can find out its name, any node's directory may be the one that it uses.
  const isNameUnknown =
    !known.node_name && Boolean(settings.node_name || settings['ec2.node_name']);
  const nodes = isNameUnknown
    ? names.flatMap((name) => nodeOfDir(name) ?? [])
    : [known.node_name || (await defaultNodeName(config))];
  const found: StateFindings[] = [];
  for (const node of nodes) found.push(await checkNode({ ...config, node }));
  return findingsOf(found);
}

async function checkNode(config: AgentConfig): Promise<StateFindings> {
  const { operators, revokedKeys } = config;
  const trustFiles = operators
    ? { operators: resolve(operators), revokedKeys: revokedKeys && resolve(revokedKeys) }
    : undefined;
  // The node's tags may come from elsewhere, so a plugin that seems to be left out is checked too.
  const node = { name: config.node, tags: config.tags };
  const { handlers, leftOut } = await selectHandlers(config.handlers, node);
  const checks = [...handlers, ...leftOut].map(async ({ config: handler }) => {
    const options = { node, isolatesPlugins: true };
    const { plugins } = await loadablePlugins([{ ...handler, where: {} }], options);
    const [shape] = plugins;
    if (!isPlugin(handler.runs) || !shape?.checksState) return findingsOf([]);
    const dir = resolve(dataDirOf(config, handler.name ?? shape.name));
    try {
      await readdir(dir);
    } catch (error) {
      if (['ENOENT', 'ENOTDIR'].includes(errorCode(error) ?? '')) return findingsOf([]);
      return unchecked(dir, `${systemErrorText(error)} (run this command as the agent's user)`);
    }
    const check = isBuiltIn(handler.runs.use)
      ? (await import('../../plugins/check-state.js')).checkPluginState
      : (await import('../../plugins/threaded-plugin.js')).checkStateInThread;
    return check({ config: handler.runs, dir, trustFiles });
  });
  return findingsOf(await Promise.all(checks));
}

function findingsOf(all: readonly StateFindings[]): StateFindings {
  return {
    problems: all.flatMap(({ problems }) => problems),
    warnings: all.flatMap(({ warnings }) => warnings),
    notes: all.flatMap(({ notes }) => notes),
  };
}
