import { formatGoDuration, joinHostPort } from '@tserf/core/internal';
import type { Setting } from '../../config/setting.js';
import { type HandlerConfig, isPlugin } from '../../handlers/handler-config.js';
import { type AgentConfig, type SettingKey, settingRows } from './agent-config.js';

/** A value as it would be written in a configuration file. */
export type SettingValue =
  string | number | boolean | readonly SettingValue[] | { readonly [name: string]: SettingValue };

/**
 * Converts a configuration back to settings that would reproduce it. Settings that only feed into
 * other settings, or have no effect, are omitted. Absent values become empty strings.
 */
export function effectiveSettings(config: AgentConfig): ReadonlyMap<SettingKey, SettingValue> {
  const values = config as unknown as Readonly<Record<string, unknown>>;
  const effective = new Map<SettingKey, SettingValue>();
  for (const [key, { field, type }] of settingRows) {
    // The agent rejects an mDNS interface unless `discover` is set.
    if (key === 'mdns.interface' && config.discover === '') continue;
    if (field !== undefined)
      effective.set(
        key,
        key === 'handlers' ? config.handlers.map(handlerEntry) : fileValue(type, values[field]),
      );
  }
  return effective;
}

function fileValue(type: Setting['type'], value: unknown): SettingValue {
  if (value === undefined) return '';
  if (type === 'duration') return formatGoDuration(value as number);
  if (type !== 'address') return value as SettingValue;
  const { host, port } = value as AgentConfig['bind'];
  return joinHostPort(host, port);
}

/** Converts a handler back to a `handlers:` entry, with defaults filled in. */
export function handlerEntry(handler: HandlerConfig): SettingValue {
  const { name, runs, on, schedule, retry, timeoutMs } = handler;
  return {
    ...(name === undefined ? {} : { name }),
    ...(isPlugin(runs)
      ? {
          use: runs.use,
          ...(runs.with === undefined ? {} : { with: (runs.texts ?? runs.with) as SettingValue }),
        }
      : { script: runs }),
    ...(on === undefined ? {} : { on }),
    ...(schedule?.type === 'every' && { every: formatGoDuration(schedule.intervalMs) }),
    ...(schedule?.type === 'cron' && { cron: schedule.expression, timezone: schedule.timezone }),
    where: handler.where,
    ...(handler.from === undefined ? {} : { from: handler.from }),
    ...(handler.permissions === undefined ? {} : { permissions: handler.permissions }),
    ...(isPlugin(runs) && runs.threads > 0 && { thread: true }),
    ...(handler.signed && { signed: true }),
    ...(handler.coalesce && { coalesce: true }),
    once: handler.once,
    single: handler.single,
    ...(handler.single && { quorum: handler.quorum }),
    ...(timeoutMs === undefined ? {} : { timeout: formatGoDuration(timeoutMs) }),
    concurrency: handler.concurrency,
    queue: handler.queueLimit,
    retry: {
      attempts: retry.attempts,
      delay: formatGoDuration(retry.delayMs),
      max_delay: formatGoDuration(retry.maxDelayMs),
    },
    output_limit: handler.outputLimitBytes,
  };
}
