import { within } from '@tserf/core/internal';
import type { HandlerEvent } from '../node/events/event-pattern.js';
import { type StateFindings, unchecked } from '../state/state-check.js';
import type { Dispatch } from './calls.js';
import type { StateToCheck } from './check-state.js';
import type { HandlerDefinition, HandlerFunctions } from './define-handler.js';
import type { EventContext, HandlerContext } from './handler-context.js';
import { type LoadedPlugin, type PluginConfig, PluginError } from './load-plugin.js';
import { forwardCalls } from './plugin-runner.js';
import type { PluginShape } from './plugin-shape.js';
import type { Loaded } from './thread-messages.js';
import { endReason, openPool, PluginThreads, type ThreadedOptions } from './thread-pool.js';

/**
 * The thread enforces a shorter timeout itself, so this limit applies only if the module blocks the
 * thread.
 */
const loadLimitMs = 70_000;

interface ThreadedPlugin extends Omit<LoadedPlugin, 'options'> {
  readonly shape: PluginShape;
}

/**
 * Proxy definitions are cached by module, because a plugin can be reconfigured only if its
 * definition is the same object.
 */
const definitions = new Map<string, HandlerDefinition>();

/**
 * Loaded plugins are cached by configuration, because the agent loads each plugin once to validate
 * it and again to use it, and threads are slow to start.
 */
const plugins = new Map<string, ThreadedPlugin>();

/**
 * Loads a plugin in a temporary thread, and returns a proxy that looks like any other plugin but
 * delegates everything to worker threads. As with other modules, the result is cached.
 *
 * @throws {PluginError} If the plugin cannot be loaded or rejects its options.
 */
export async function loadInThread(config: PluginConfig): Promise<ThreadedPlugin> {
  const key = JSON.stringify(config);
  const plugin = plugins.get(key) ?? (await load(config));
  plugins.set(key, plugin);
  return plugin;
}

/** Runs a plugin's `checkState` in a temporary thread. */
export async function checkStateInThread(state: StateToCheck): Promise<StateFindings> {
  const pool = await openPool(1, '');
  try {
    const checking: Promise<StateFindings> = pool.run(state, { name: 'checkState' });
    return await within(
      loadLimitMs,
      checking.catch((error) => unchecked(state.dir, endReason(error))),
      unchecked(state.dir, 'that is taking too long'),
    );
  } finally {
    await pool.destroy();
  }
}

async function load(config: PluginConfig): Promise<ThreadedPlugin> {
  const pool = await openPool(1, '');
  try {
    const failed = (reason: string): Loaded => ({
      problems: [{ message: `cannot be loaded: ${reason}` }],
    });
    const loading: Promise<Loaded> = pool.run(config, { name: 'load' });
    const loaded = await within(
      loadLimitMs,
      loading.catch((error) => failed(endReason(error))),
      failed('its top-level code is taking too long'),
    );
    if ('problems' in loaded) throw new PluginError(loaded.problems);
    const { shape, file } = loaded;
    const key = JSON.stringify([file, config.threads]);
    const definition = definitions.get(key) ?? definitionOf(shape);
    definitions.set(key, definition);
    return { shape, file, definition };
  } finally {
    await pool.destroy();
  }
}

function definitionOf({ name }: PluginShape): HandlerDefinition {
  return {
    name,
    async setup(context) {
      const threads = await PluginThreads.start(context as HandlerContext<ThreadedOptions>);
      const onEvent = (event: HandlerEvent, { eventId, signal }: EventContext) =>
        threads.run({ type: 'event', event, eventId }, signal) as Promise<undefined>;
      const functions: Required<HandlerFunctions> = {
        onMembers: onEvent,
        onUser: onEvent,
        onQuery: onEvent,
        onSchedule: onEvent,
        reconfigure: () => threads.reconfigure(),
        onReload: () => threads.reloaded(),
        onRetire: () => threads.retire(),
        stop: () => threads.stop(),
      };
      const names = ['stop', ...threads.names];
      const own = Object.entries(functions).filter(([name]) => names.includes(name));
      const forward: Dispatch = (call, hooks) => threads.answer(call, hooks);
      return Object.fromEntries([...own, [forwardCalls, forward]]);
    },
  };
}
