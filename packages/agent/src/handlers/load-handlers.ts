import { type MemberMismatch, memberMismatch } from '@tserf/core/internal';
import { throwAll } from '../config/config-error.js';
import type { PluginConfig } from '../plugins/load-plugin.js';
import type { PluginShape } from '../plugins/plugin-shape.js';
import type { PreparedPlugin } from '../plugins/prepare-plugin.js';
import { type HandlerConfig, handlerConfig, isBuiltIn, isPlugin } from './handler-config.js';
import { parseSchedule, type Schedule } from './schedule/schedule.js';
import { type NodeIdentity, type SelectedHandler, selectHandlers } from './select-handlers.js';

/** An entry of this node, with everything that has to be imported or compiled for it. */
export interface LoadedHandler {
  /** It is the same for as long as the handler can keep its queue and its plugin. */
  readonly key: string;
  readonly config: HandlerConfig;
  /** Undefined for a script. */
  readonly plugin: PreparedPlugin | undefined;
  readonly where: MemberMismatch;
  readonly from: MemberMismatch | undefined;
  readonly schedule: Schedule | undefined;
}

/** A plugin that the configuration has only for other nodes. */
export interface LeftOutPlugin {
  readonly config: HandlerConfig;
  readonly shape: PluginShape;
  readonly mismatch: string;
}

/** Whether a plugin whose code can't be loaded is refused, or becomes a failed handler. */
export type IfUnloadable = 'refuse' | 'fail';

/**
 * @param before What was loaded last. It stays in use if its files have gone since.
 * @throws {ConfigError | GoRegexError | PluginError | ScheduleError} If an entry is invalid.
 */
export async function loadHandlers(
  configs: readonly HandlerConfig[],
  node: NodeIdentity,
  before: readonly LoadedHandler[],
  ifUnloadable: IfUnloadable,
) {
  const selection = await selectHandlers(configs, node);
  throwAll(selection.conflicts);
  const describe = async ({ config, mismatch }: Omit<LeftOutPlugin, 'shape'>) => {
    const { describePlugin } = await import('../plugins/stand-in.js');
    const { isRegistered } = await import('../plugins/load-plugin.js');
    const plugin = config.runs as PluginConfig;
    // Whatever a module starts when it is loaded ends with the thread.
    const threads = isBuiltIn(plugin.use) || isRegistered(plugin.use) ? 0 : 1;
    return { config, mismatch, shape: await describePlugin({ ...plugin, threads }) };
  };
  const [handlers, leftOut] = await Promise.all([
    Promise.all(selection.handlers.map((handler) => load(handler, before, ifUnloadable))),
    Promise.all(selection.leftOut.map(describe)),
  ]);
  return { handlers, leftOut };
}

async function load(
  { config: given, wheres }: SelectedHandler,
  before: readonly LoadedHandler[],
  ifUnloadable: IfUnloadable,
): Promise<LoadedHandler> {
  const key = JSON.stringify({ ...given, entry: undefined });
  const standInKey = `stand-in ${key}`;
  const { config, plugin } = await withPlugin(
    given,
    before.find((each) => each.key === key)?.plugin,
    // Node.js remembers a failed import, so a repaired plugin mustn't block every reload.
    before.some((each) => each.key === standInKey) ? 'fail' : ifUnloadable,
  );
  const mismatches = await Promise.all(wheres.map(memberMismatch));
  return {
    key: config === given ? key : standInKey,
    config,
    plugin,
    where(member) {
      const reasons = mismatches.map((mismatch) => mismatch(member));
      return reasons.includes(undefined) ? undefined : reasons[0];
    },
    from: config.from && (await memberMismatch(config.from)),
    schedule: config.schedule && (await parseSchedule(config.schedule)),
  };
}

/** Imports the plugin host lazily, so that an agent without plugins never loads zod. */
async function withPlugin(
  config: HandlerConfig,
  running: PreparedPlugin | undefined,
  ifUnloadable: IfUnloadable,
) {
  const { runs, name } = config;
  if (!isPlugin(runs)) return { config, plugin: undefined };
  const { preparePlugin } = await import('../plugins/prepare-plugin.js');
  try {
    return { config, plugin: await preparePlugin(runs) };
  } catch (error) {
    const { PluginError } = await import('../plugins/load-plugin.js');
    if (!(error instanceof PluginError && error.isUnloadable)) throw error;
    if (running !== undefined) return { config, plugin: running };
    if (ifUnloadable === 'refuse') throw error;
    const { standInFor } = await import('../plugins/stand-in.js');
    // It takes no events, and so is no candidate for `single`.
    return {
      config: { ...handlerConfig({ use: runs.use }), name, on: [] },
      plugin: standInFor(runs, error),
    };
  }
}
