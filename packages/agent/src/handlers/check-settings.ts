import { isDeepStrictEqual } from 'node:util';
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
import { type HandlerConfig, isBuiltIn, isPlugin } from './handler-config.js';
import type { HandlerSettings } from './handler-schema.js';
import { parseSchedule, ScheduleError } from './schedule/schedule.js';
import {
  leastSelections,
  type NodeIdentity,
  type SelectedHandler,
  type Selection,
  selectHandlers,
} from './select-handlers.js';
import type { HandlersSettings } from './settings.js';

type Settings = HandlersSettings & Pick<OperatorSettings, 'operators'>;

export interface HandlerCheckOptions {
  readonly node: NodeIdentity;
  /**
   * - `start`: the entries that the node has. A plugin whose code can't be loaded is no problem.
   * - `node`: the same, and such a plugin is one.
   * - `all`: also the entries for other nodes.
   */
  readonly scope?: 'start' | 'node' | 'all' | undefined;
  /** Loads each third-party plugin in its own thread, so that it cannot block the main thread. */
  readonly isolatesPlugins?: boolean | undefined;
  readonly isForOtherHost?: boolean | undefined;
}

/** Validates the handlers and lets each plugin validate its options. */
export async function* handlerProblems(
  settings: Settings,
  configs: readonly HandlerConfig[],
  options: HandlerCheckOptions,
): AsyncGenerator<ConfigError> {
  yield* eventHandlerProblems(settings);
  yield* patternProblems(settings);
  yield* scheduleProblems(configs);
  yield* selectionProblems(configs, Boolean(settings.operators), options);
}

/** The part of `handlerProblems` that depends on the node's name and tags. */
export async function* selectionProblems(
  configs: readonly HandlerConfig[],
  hasOperators: boolean,
  options: HandlerCheckOptions,
): AsyncGenerator<ConfigError> {
  const selections = await loadSelections(configs, options);
  const seen = new Set<string>();
  for (const selection of selections) {
    for await (const problem of problemsIn(selection, hasOperators, options)) {
      if (!seen.has(problem.message)) yield problem;
      seen.add(problem.message);
    }
  }
}

/** Returns the plugins that can be loaded, and whether all can. `handlerProblems` reports the others. */
export async function loadablePlugins(
  configs: readonly HandlerConfig[],
  options: HandlerCheckOptions,
): Promise<{ readonly plugins: readonly PluginShape[]; readonly areAll: boolean }> {
  const loads = new Set((await loadSelections(configs, options)).flatMap(({ shapes }) => shapes));
  const results = await Promise.allSettled(loads);
  return {
    plugins: results.flatMap((result) => (result.status === 'fulfilled' && result.value) || []),
    areAll: results.every(({ status }) => status === 'fulfilled'),
  };
}

interface LoadingSelection extends Selection {
  /** One for each handler. That of a script is undefined. */
  readonly shapes: readonly (Promise<PluginShape> | undefined)[];
}

/** Loads all plugins concurrently, because threads are slow to start. The node's own come first. */
async function loadSelections(
  configs: readonly HandlerConfig[],
  { node, scope, isolatesPlugins, isForOtherHost: areAllElsewhere }: HandlerCheckOptions,
): Promise<LoadingSelection[]> {
  const own = await selectHandlers(configs, node);
  const loads = new Map<string, Promise<PluginShape>>();
  const selections = [own, ...(scope === 'all' ? leastSelections(configs) : [])].map(
    (selection) => ({
      ...selection,
      shapes: selection.handlers.map(({ config: { runs }, index }) => {
        if (!isPlugin(runs)) return undefined;
        const isForOtherHost = areAllElsewhere || selection !== own;
        const plugin = {
          ...runs,
          ...(isForOtherHost && { isForOtherHost }),
          ...(isolatesPlugins && { threads: isBuiltIn(runs.use) ? 0 : 1 }),
        };
        return loads.getOrInsertComputed(JSON.stringify([index, runs]), () => loadShape(plugin));
      }),
    }),
  );
  // Mark all rejections as handled, because the caller may stop at the first problem and never
  // await the rest.
  void Promise.allSettled(loads.values());
  return selections;
}

async function* problemsIn(
  { handlers, conflicts, shapes }: LoadingSelection,
  hasOperators: boolean,
  { scope }: HandlerCheckOptions,
): AsyncGenerator<ConfigError> {
  yield* conflicts;
  yield* sharedNames(handlers);
  const checks = { answered: new Map<string, number>(), hasOperators, scope };
  for (const [position, handler] of handlers.entries()) {
    const shape = shapes[position];
    if (shape !== undefined) yield* pluginProblems(handler, shape, checks);
  }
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
function* sharedNames(handlers: readonly SelectedHandler[]): Problems {
  const firstByName = new Map<string, number>();
  for (const { index, config } of handlers) {
    const { name, runs, once, single } = config;
    const own = name ?? (isPlugin(runs) ? runs.use : '');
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

interface PluginChecks extends Pick<HandlerCheckOptions, 'scope'> {
  /** Maps each plugin that declares queries to the index of the entry that serves them. */
  readonly answered: Map<string, number>;
  readonly hasOperators: boolean;
}

/** Validates a plugin and its `handlers:` entry. */
async function* pluginProblems(
  { index, config: handler, pathTo }: SelectedHandler,
  loading: Promise<PluginShape>,
  { answered, hasOperators, scope }: PluginChecks,
): AsyncGenerator<ConfigError> {
  const { on } = handler;
  const invalid = (
    steps: readonly string[],
    reason: string,
    code: ConfigErrorCode = 'BAD_VALUE',
  ) => {
    const path = pathTo(steps);
    const [, entry, ...inner] = path;
    return new ConfigError(code, aboutKey(`handlers[${entry}].${inner.join('.')}`, reason), {
      path,
    });
  };
  // Imported lazily, because most agents don't need them.
  const { PluginError } = await import('../plugins/load-plugin.js');
  const { defaultEvents, missingFunction } = await import('../plugins/plugin-shape.js');
  try {
    const shape = await loading;
    const plugin = `plugin '${shape.name}'`;
    for (const { key, reason, code } of signatureProblems(shape, handler, hasOperators))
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
      yield invalid(
        ['use'],
        `${plugin} only runs on a schedule: add 'every' or 'cron', or pass -every to tserf dev`,
      );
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
    if (error.isUnloadable && scope === 'start') return;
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
  const plugins = handlers.filter(({ use }) => use !== undefined);
  const isNamesake = (one: HandlerSettings, other: HandlerSettings) =>
    one !== other &&
    (one.name || one.use) === (other.name || other.use) &&
    isDeepStrictEqual(one.where ?? {}, other.where ?? {});
  const repeated = plugins.find((one) => plugins.some((other) => isNamesake(one, other)));
  return repeated && (repeated.name || repeated.use);
}
