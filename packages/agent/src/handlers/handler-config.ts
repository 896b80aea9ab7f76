import type { Tags } from '@tserf/core';
import type { Action } from '../auth/permissions.js';
import type { Resolved } from '../config/source-tree.js';
import type { PluginConfig } from '../plugins/load-plugin.js';
import type { HandlerSettings } from './handler-schema.js';
import type { ScheduleConfig } from './schedule/schedule.js';

/**
 * A validated `handlers:` entry: a script or plugin with its own queue. Times are in milliseconds.
 */
export interface HandlerConfig {
  /** Name in logs and counters. If undefined, the plugin's own name is used. */
  readonly name: string | undefined;
  /**
   * A shell command, a list of an executable and its arguments to run without a shell, or a plugin.
   */
  readonly runs: string | readonly string[] | PluginConfig;
  /**
   * Serf filter elements, such as `member-join`, `user:deploy`, `query` or `*`. If undefined, the
   * plugin's default applies.
   */
  readonly on: readonly string[] | undefined;
  /** Schedule for runs that are not triggered by an event. */
  readonly schedule: ScheduleConfig | undefined;
  /** Selects the nodes that have the entry. See `selectHandlers`. */
  readonly where: Tags;
  /** The entry without defaults, if the plugin has others that a node may merge it with. */
  readonly entry?: HandlerSettings;
  /** The problems with the references in its options. No node may run such an entry. */
  readonly unresolved?: readonly string[];
  /**
   * Selects the senders whose user events and queries are handled. If undefined, every sender is
   * accepted.
   */
  readonly from: Tags | undefined;
  /** User events and queries must be signed by an operator. */
  readonly signed: boolean;
  /** Of the user events with one name that arrive together, only the latest may be handled. */
  readonly coalesce: boolean;
  /** Each user event and query is handled only once, even if it is redelivered after a restart. */
  readonly once: boolean;
  /**
   * Each event and scheduled run is handled by just one of the live members that have the handler and
   * match `where`: the first of them in `ownersOf` for the handler's name.
   */
  readonly single: boolean;
  /** With `single`, there is no owner while fewer live members than this match `where`. */
  readonly quorum: number;
  /** Permissions of the script's token. If undefined, `scriptTokens` picks the default. */
  readonly permissions: readonly Action[] | undefined;
  /** Measured from the start of a run. If undefined, there is no limit. */
  readonly timeoutMs: number | undefined;
  /** Maximum number of concurrent runs. With 1, events are handled in order. */
  readonly concurrency: number;
  /** Maximum number of queued events. Additional events are dropped and counted. */
  readonly queueLimit: number;
  readonly retry: RetryConfig;
  /** Number of bytes to keep from the end of the output, for the log and for query responses. */
  readonly outputLimitBytes: number;
}

interface RetryConfig {
  /** Number of retries after a failed run. 0 disables retries. */
  readonly attempts: number;
  /** Delay before the first retry. It doubles after each retry. */
  readonly delayMs: number;
  readonly maxDelayMs: number;
}

const defaults = {
  concurrency: 1,
  // It holds a burst of 10,000 events, even if none of them can start yet.
  queueLimit: 16_384,
  retryDelayMs: 1_000,
  maxRetryDelayMs: 60_000,
  outputLimitBytes: 8_192,
} as const;

/**
 * Applies defaults to a `handlers:` entry. Its plugin is resolved relative to `dir`. The values of
 * its `references` are kept out of its name and its errors.
 */
export function handlerConfig(
  settings: HandlerSettings,
  dir = process.cwd(),
  references: readonly Resolved[] = [],
): HandlerConfig {
  const { name, script = '', use, on, where, timeout, retry } = settings;
  const scriptName = [script]
    .flat()
    .map((word) => references.find(({ value }) => value === word)?.text ?? word)
    .join(' ');
  const concurrency = settings.concurrency ?? defaults.concurrency;
  const threads = settings.thread ? concurrency : 0;
  return {
    name: name || (use === undefined ? scriptName : undefined),
    runs:
      use === undefined
        ? script
        : {
            use,
            dir,
            with: settings.with,
            ...(settings.texts !== undefined && { texts: settings.texts }),
            threads,
            ...(references.length > 0 && { references }),
          },
    on: typeof on === 'string' ? [on] : on,
    schedule: scheduleOf(settings),
    where: where ?? {},
    from: settings.from,
    signed: settings.signed ?? false,
    coalesce: settings.coalesce ?? false,
    once: settings.once ?? false,
    single: settings.single ?? false,
    quorum: settings.quorum ?? 1,
    permissions: settings.permissions,
    timeoutMs: timeout || undefined,
    concurrency,
    queueLimit: settings.queue ?? defaults.queueLimit,
    retry: {
      attempts: retry?.attempts ?? 0,
      delayMs: retry?.delay ?? defaults.retryDelayMs,
      maxDelayMs: retry?.max_delay ?? defaults.maxRetryDelayMs,
    },
    outputLimitBytes: settings.output_limit ?? defaults.outputLimitBytes,
  };
}

function scheduleOf({ every, cron, timezone }: HandlerSettings): ScheduleConfig | undefined {
  if (every !== undefined) return { type: 'every', intervalMs: every };
  // Default to UTC instead of the local time zone, because members must agree on the schedule.
  if (cron !== undefined) return { type: 'cron', expression: cron, timezone: timezone ?? 'UTC' };
  return undefined;
}

export function isPlugin(runs: HandlerConfig['runs']): runs is PluginConfig {
  return typeof runs === 'object' && 'use' in runs;
}

/** Whether `use` names one of tserf's own plugins. */
export function isBuiltIn(use: string): boolean {
  return use.startsWith('@tserf/handlers/');
}
