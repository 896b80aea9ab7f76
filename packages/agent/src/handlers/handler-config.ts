import type { Tags } from '@tserf/core';
import type { Action } from '../auth/permissions.js';
import type { PluginConfig } from '../plugins/load-plugin.js';
import type { HandlerSettings } from './handler-schema.js';
import type { ScheduleConfig } from './schedule/schedule.js';

/** One checked entry of `handlers:`: a script or a plugin with a queue of its own. Times are milliseconds. */
export interface HandlerConfig {
  /** Names it in logs and counters. Undefined: the name that the plugin gives itself. */
  readonly name: string | undefined;
  /** A command for the shell, or a list: a program and its arguments, run without a shell; or a plugin. */
  readonly runs: string | readonly string[] | PluginConfig;
  /** Elements of Serf's filters: `member-join`, `user:deploy`, `query`, `*`. Undefined: the default of the plugin. */
  readonly on: readonly string[] | undefined;
  /** When it runs without an event. */
  readonly schedule: ScheduleConfig | undefined;
  /** For `memberMismatch`: selects the nodes on which the handler runs. */
  readonly where: Tags;
  /** Selects the senders whose user events and queries it handles. Undefined: all. */
  readonly from: Tags | undefined;
  /** User events and queries need the signature of an operator. */
  readonly signed: boolean;
  /** Each user event and query is handled once, also when it arrives again after a restart. */
  readonly once: boolean;
  /** Of the live members that match `where`, the owner of the handler's name handles each event and scheduled run. */
  readonly single: boolean;
  /** The permissions of a script's token. Undefined: the default of `scriptTokens`. */
  readonly permissions: readonly Action[] | undefined;
  /** Counted from the start of a run. Undefined: no limit. */
  readonly timeoutMs: number | undefined;
  /** How many runs there may be at the same time. With one, events are handled in order. */
  readonly concurrency: number;
  /** How many events may wait. Further events are dropped and counted. */
  readonly queueLimit: number;
  readonly retry: RetryConfig;
  /** How many of the last bytes of the output are kept, for the log and as the answer to a query. */
  readonly outputLimitBytes: number;
}

interface RetryConfig {
  /** Further runs after a failed one; 0 disables retries. */
  readonly attempts: number;
  /** Before the first retry. The delay doubles with each further one. */
  readonly delayMs: number;
  readonly longestDelayMs: number;
}

const defaults = {
  concurrency: 1,
  queueLimit: 1_024,
  retryDelayMs: 1_000,
  longestRetryDelayMs: 60_000,
  outputLimitBytes: 8_192,
} as const;

/** An entry of `handlers:` with all its defaults. Its plugin is looked up from `dir`. */
export function handlerConfig(settings: HandlerSettings, dir = process.cwd()): HandlerConfig {
  const { name, script = '', use, on, where, timeout, retry } = settings;
  const scriptName = typeof script === 'string' ? script : script.join(' ');
  const concurrency = settings.concurrency ?? defaults.concurrency;
  return {
    name: name || (use === undefined ? scriptName : undefined),
    runs:
      use === undefined
        ? script
        : { use, dir, with: settings.with, threads: settings.thread ? concurrency : 0 },
    on: typeof on === 'string' ? [on] : on,
    schedule: scheduleOf(settings),
    where: where ?? {},
    from: settings.from,
    signed: settings.signed ?? false,
    once: settings.once ?? false,
    single: settings.single ?? false,
    permissions: settings.permissions,
    timeoutMs: timeout || undefined,
    concurrency,
    queueLimit: settings.queue ?? defaults.queueLimit,
    retry: {
      attempts: retry?.attempts ?? 0,
      delayMs: retry?.delay ?? defaults.retryDelayMs,
      longestDelayMs: retry?.max_delay ?? defaults.longestRetryDelayMs,
    },
    outputLimitBytes: settings.output_limit ?? defaults.outputLimitBytes,
  };
}

function scheduleOf({ every, cron, timezone }: HandlerSettings): ScheduleConfig | undefined {
  if (every !== undefined) return { type: 'every', intervalMs: every };
  // Not the machine's time zone, because members must agree on the times.
  if (cron !== undefined) return { type: 'cron', expression: cron, timezone: timezone ?? 'UTC' };
  return undefined;
}

export function isPlugin(runs: HandlerConfig['runs']): runs is PluginConfig {
  return typeof runs === 'object' && 'use' in runs;
}
