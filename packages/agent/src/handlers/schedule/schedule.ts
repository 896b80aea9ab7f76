import { errorText } from '@tserf/core/internal';

/** When a handler runs, from its `every` or `cron` setting. */
export type ScheduleConfig =
  | { readonly type: 'every'; readonly intervalMs: number }
  | { readonly type: 'cron'; readonly expression: string; readonly timezone: string };

/**
 * The occurrences of a schedule, in milliseconds since the epoch. They don't depend on when an
 * agent started, so all members agree on them.
 */
export interface Schedule {
  /** Returns the first occurrence after `afterMs`, or `Infinity` if there is none. */
  next(afterMs: number): number;
  /** Returns the last occurrence at or before `untilMs`, or `-Infinity` if there is none. */
  latest(untilMs: number): number;
}

/** An invalid schedule. `key` identifies the offending setting. */
export class ScheduleError extends Error {
  override readonly name = 'ScheduleError';
  readonly key: 'cron' | 'timezone';

  constructor(key: ScheduleError['key'], message: string, options?: ErrorOptions) {
    super(message, options);
    this.key = key;
  }
}

/**
 * @throws {ScheduleError} For an invalid cron expression or time zone, and for an expression that
 *   never matches.
 */
export async function parseSchedule(config: ScheduleConfig): Promise<Schedule> {
  if (config.type === 'cron') return cronSchedule(config.expression, config.timezone);
  const { intervalMs } = config;
  const latest = (untilMs: number) => Math.floor(untilMs / intervalMs) * intervalMs;
  return { next: (afterMs) => latest(afterMs) + intervalMs, latest };
}

const example = 'example: "30 3 * * mon-fri"';

async function cronSchedule(expression: string, timezone: string): Promise<Schedule> {
  checkTimezone(timezone);
  // Imported lazily, because most agents don't need it.
  const { Cron } = await import('croner');
  let cron: InstanceType<typeof Cron>;
  try {
    cron = new Cron(expression, { timezone });
  } catch (cause) {
    const reason = errorText(cause).replace(/^Cron\w+: /, '');
    throw new ScheduleError('cron', `${reason} (${example})`, { cause });
  }
  // The library also accepts a date instead of an expression.
  if (cron.getOnce() !== null)
    throw new ScheduleError('cron', `is not a cron expression (${example})`);
  if (cron.nextRun() === null) throw new ScheduleError('cron', 'does not match any future date');
  return {
    next: (afterMs) => cron.nextRun(new Date(afterMs))?.getTime() ?? Infinity,
    latest(untilMs) {
      const nextSecond = new Date(Math.floor(untilMs / 1_000) * 1_000 + 1_000);
      return cron.previousRuns(1, nextSecond)[0]?.getTime() ?? -Infinity;
    },
  };
}

function checkTimezone(timeZone: string): void {
  try {
    new Intl.DateTimeFormat('en', { timeZone });
  } catch (cause) {
    const reason = `unknown time zone '${timeZone}' (example: America/New_York)`;
    throw new ScheduleError('timezone', reason, { cause });
  }
}
