import { GoRegexError, memberSelector } from '@tserf/core/internal';
import { needsOperators } from '../auth/operators/check-settings.js';
import type { OperatorSettings } from '../auth/operators/settings.js';
import {
  badValue,
  ConfigError,
  type ConfigErrorCode,
  conflict,
  type Problems,
} from '../config/config-error.js';
import { aboutKey } from '../config/issue-text.js';
import type { SettingPath } from '../config/setting.js';
import { eventForms, keysWithoutEffect, parseEventPattern } from '../node/events/event-pattern.js';
import { isUnsignedWrite } from '../plugins/calls.js';
import type { PluginConfig } from '../plugins/load-plugin.js';
import type { PluginShape } from '../plugins/plugin-shape.js';
import { otherRuntime } from '../system/runtime.js';
import { EventHandlerError, parseEventHandler } from './event-handler.js';
import { type HandlerConfig, isPlugin } from './handler-config.js';
import { parseSchedule, ScheduleError } from './schedule/schedule.js';
import type { HandlersSettings } from './settings.js';

type Settings = HandlersSettings & Pick<OperatorSettings, 'operators'>;

/**
 * Validates the handlers and lets each plugin validate its options. With `isolatesPlugins`, each
 * plugin is loaded in its own thread so that it cannot block the main thread.
 */
export async function* handlerProblems(
  settings: Settings,
  configs: readonly HandlerConfig[],
  isolatesPlugins: boolean,
  isForOtherHost: boolean,
): AsyncGenerator<ConfigError> {
  yield* eventHandlerProblems(settings);
  yield* sharedNames(settings);
  yield* patternProblems(settings);
  yield* scheduleProblems(configs);
  const answered = new Map<string, number>();
  const shapes = loadShapes(configs, isolatesPlugins, isForOtherHost);
  // Mark all rejections as handled, because the caller may stop at the first problem and never
  // await the rest.
  void Promise.allSettled(shapes);
  for (const [index, handler] of configs.entries()) {
    const shape = shapes[index];
    if (shape !== undefined) yield* pluginProblems(index, handler, shape, answered, settings);
  }
}

/** Returns the plugins that can be loaded. `handlerProblems` reports the others. */
export async function loadablePlugins(
  ...args: Parameters<typeof loadShapes>
): Promise<PluginShape[]> {
  const results = await Promise.allSettled(loadShapes(...args));
  return results.flatMap((result) => (result.status === 'fulfilled' && result.value) || []);
}

/**
 * Loads all plugins concurrently, because threads are slow to start. The result is undefined for
 * script handlers.
 */
function loadShapes(
  configs: readonly HandlerConfig[],
  isolatesPlugins: boolean,
  isForOtherHost = false,
) {
  return configs.map(({ runs }) => {
    if (!isPlugin(runs)) return undefined;
    const plugin = isForOtherHost ? { ...runs, isForOtherHost } : runs;
    return loadShape(isolatesPlugins ? { ...plugin, threads: 1 } : plugin);
  });
}

async function loadShape(plugin: PluginConfig): Promise<PluginShape> {
  // Imported lazily, because most agents don't need it.
  const { preparePlugin } = await import('../plugins/prepare-plugin.js');
  return (await preparePlugin(plugin)).shape;
}

function* eventHandlerProblems({ event_handlers: handlers = [] }: Settings): Problems {
  for (const [index, text] of handlers.entries()) {
    const path: SettingPath = ['event_handlers', String(index)];
    try {
      const [handler] = parseEventHandler(text);
      const script = handler?.script ?? '';
      if (parseEventPattern(script) === undefined) continue;
      // Without quotes, YAML splits `[member-join,member-failed=./x.sh]` at the comma.
      const end = handlers.findIndex((other, at) => at >= index && other.includes('='));
      const meant = end < 0 ? `${text}=SCRIPT` : handlers.slice(index, end + 1).join(',');
      const reason = `Invalid event script: '${script}' is an event, not a script`;
      yield badValue(path, `${reason} (write "${meant}", with the quotes)`);
    } catch (error) {
      if (!(error instanceof EventHandlerError)) throw error;
      yield badValue(path, `${error.message} (expected ${eventForms})`, error);
    }
  }
}

/** Handlers with `once` or `single` are identified by name, so their names must be unique. */
function* sharedNames({ handlers = [] }: Settings): Problems {
  const firstByName = new Map<string, number>();
  for (const [index, { name, use = '', script = [], once, single }] of handlers.entries()) {
    const own = name || use || [script].flat().join(' ');
    if (!once && !single) continue;
    const first = firstByName.get(own);
    if (first !== undefined) {
      const reason = `another handler with 'once' or 'single' is also named '${own}' (give each a unique name)`;
      yield conflict(
        ['handlers', String(index)],
        ['handlers', String(first)],
        `'handlers[${index}]': ${reason}`,
      );
    }
    firstByName.set(own, first ?? index);
  }
}

async function* patternProblems({ handlers = [] }: Settings): AsyncGenerator<ConfigError> {
  for (const [index, { where = {}, from = {} }] of handlers.entries()) {
    for (const [key, tags] of Object.entries({ where, from })) {
      for (const [tag, pattern] of Object.entries(tags)) {
        const path: SettingPath = ['handlers', String(index), key, tag];
        try {
          await memberSelector({ [tag]: pattern });
        } catch (error) {
          if (!(error instanceof GoRegexError)) throw error;
          yield badValue(path, `'handlers[${index}].${key}': ${error.message}`, error);
        }
      }
    }
  }
}

async function* scheduleProblems(configs: readonly HandlerConfig[]): AsyncGenerator<ConfigError> {
  for (const [index, { schedule }] of configs.entries()) {
    try {
      if (schedule !== undefined) await parseSchedule(schedule);
    } catch (error) {
      if (!(error instanceof ScheduleError)) throw error;
      const reason = aboutKey(`handlers[${index}].${error.key}`, error.message);
      yield badValue(['handlers', String(index), error.key], reason, error);
    }
  }
}

/**
 * Validates a plugin and its `handlers:` entry. `answered` maps each plugin that declares queries
 * to the index of the entry that serves them.
 */
async function* pluginProblems(
  index: number,
  handler: HandlerConfig,
  loading: Promise<PluginShape>,
  answered: Map<string, number>,
  { operators }: Settings,
): AsyncGenerator<ConfigError> {
  const { on } = handler;
  const invalid = (steps: readonly string[], reason: string, code: ConfigErrorCode = 'BAD_VALUE') =>
    new ConfigError(code, aboutKey(`handlers[${index}].${steps.join('.')}`, reason), {
      path: ['handlers', String(index), ...steps],
    });
  // Imported lazily, because most agents don't need them.
  const { PluginError } = await import('../plugins/load-plugin.js');
  const { defaultEvents, missingFunction } = await import('../plugins/plugin-shape.js');
  try {
    const shape = await loading;
    const plugin = `plugin '${shape.name}'`;
    for (const { key, reason, code } of signatureProblems(shape, handler, Boolean(operators)))
      yield invalid(key, reason, code);
    const hasDeclared = shape.protocol.calls.some(({ kind }) => kind === 'query');
    // A node responds to a query only once, so two entries would compete for it.
    const rival = answered.get(shape.name);
    if (rival !== undefined) {
      const remedy = "entries with the same 'use' and 'name' are merged";
      const reason = `'handlers[${index}].use': only one handler can use ${plugin} (${remedy})`;
      yield conflict(
        ['handlers', String(index), 'use'],
        ['handlers', String(rival), 'use'],
        reason,
      );
    }
    if (hasDeclared) answered.set(shape.name, rival ?? index);
    // A plugin that declares queries is useful regardless of `on`, so listing an event that it
    // doesn't handle is logged instead of being treated as an error.
    for (const event of hasDeclared ? [] : (on ?? [])) {
      const missing = missingFunction(shape, event);
      if (missing === undefined) continue;
      yield invalid(['on'], `${plugin} has no ${missing} function, so it never runs for ${event}`);
    }
    const { schedule } = handler;
    const events = defaultEvents(shape);
    const hasOnSchedule = shape.functions?.includes('onSchedule');
    if (schedule !== undefined && hasOnSchedule === false)
      yield invalid([schedule.type], `${plugin} has no onSchedule function`);
    if (schedule === undefined && hasOnSchedule && events.length === 0)
      yield invalid(['use'], `${plugin} only runs on a schedule: add 'every' or 'cron'`);
    const triggers = schedule === undefined ? events : [...events, 'schedule'];
    // An explicit `on` has already been validated by the schema.
    for (const key of on === undefined ? keysWithoutEffect(handler, triggers) : []) {
      // `from` and `signed` also apply to declared queries.
      if (hasDeclared && key !== 'once') continue;
      yield invalid(
        [key],
        `applies only to user events and queries, and ${plugin} handles neither`,
      );
    }
  } catch (error) {
    if (!(error instanceof PluginError)) throw error;
    for (const { message, path, code } of error.problems)
      yield invalid(path === undefined ? ['use'] : ['with', ...path], message, code);
  }
}

/**
 * Checks that the agent can verify the plugin's signed commands, and that `signed: true` leaves
 * none of its queries unprotected.
 */
export function* signatureProblems(
  { name, takesSignedCommands, protocol }: PluginShape,
  handler: HandlerConfig,
  hasOperators: boolean,
): Generator<{
  readonly key: readonly string[];
  readonly reason: string;
  readonly code?: ConfigErrorCode;
}> {
  const plugin = `plugin '${name}'`;
  const { with: options, threads } = handler.runs as PluginConfig;
  const optOut = takesSignedCommands?.unless;
  const hasOptedOut = optOut !== undefined && Object(options)[optOut] === true;
  if (hasOptedOut && hasOperators) {
    const remedy =
      "remove the option (to allow unsigned commands during a migration, set 'signatures: log')";
    yield {
      key: ['with', optOut],
      reason: `with this option, ${plugin} would ignore 'operators': ${remedy}`,
      code: 'IGNORES_OPERATORS',
    };
  }
  const verifiesItself = Boolean(takesSignedCommands) && !hasOptedOut;
  const hasSignedCalls = protocol.calls.some(({ signedAction }) => signedAction !== undefined);
  if ((verifiesItself || hasSignedCalls) && !hasOperators) {
    const alternative =
      optOut === undefined || hasSignedCalls
        ? ''
        : `, or the option '${optOut}: true', which accepts commands from every member`;
    yield {
      key: ['use'],
      reason: `${plugin} ${needsOperators}${alternative}`,
      code: 'MISSING_SETTING',
    };
  }
  if (otherRuntime !== undefined && threads > 0)
    yield {
      key: ['thread'],
      reason: `threads require Node.js, but the agent is running on ${otherRuntime}`,
    };
  if (verifiesItself && threads > 0)
    yield { key: ['thread'], reason: `${plugin} cannot verify signed commands in a thread` };
  const unsigned = protocol.calls.filter(isUnsignedWrite).map((call) => `'${call.name}'`);
  if (handler.signed && unsigned.length > 0) {
    const remedy = takesSignedCommands
      ? "remove 'signed', because the plugin verifies signatures itself"
      : "remove 'signed', or declare these queries as 'signed' in the plugin's protocol";
    yield {
      key: ['signed'],
      reason: `would not cover these queries of ${plugin}: ${unsigned.join(', ')} (${remedy})`,
    };
  }
}

/**
 * Returns a name that two plugin entries share, if any. Names must be unique because logs, requests
 * and data directories identify plugins by name.
 */
export function repeatedPlugin({ handlers = [] }: Settings): string | undefined {
  const names = handlers.flatMap(({ name, use }) => (use === undefined ? [] : [name || use]));
  return names.find((name, index) => names.indexOf(name) < index);
}
