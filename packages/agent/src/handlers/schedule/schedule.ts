import { errorText } from '@tserf/core/internal';

/** When a handler runs: `every` or `cron` of its entry. */
export type ScheduleConfig =
  | { readonly type: 'every'; readonly intervalMs: number }
  | { readonly type: 'cron'; readonly expression: string; readonly timezone: string };

/** The times of a schedule, in milliseconds since the epoch. They don't depend on when an agent started, so all members agree on them. */
export interface Schedule {
  /** The first time after `afterMs`; `Infinity` if there is none. */
  next(afterMs: number): number;
  /** The last time up to and including `untilMs`; `-Infinity` if there is none. */
  latest(untilMs: number): number;
}

/** A schedule that cannot be used. `key` is the key of the entry that is wrong. */
export class ScheduleError extends Error {
  override readonly name = 'ScheduleError';
  readonly key: 'cron' | 'timezone';

  constructor(key: ScheduleError['key'], message: string, options?: ErrorOptions) {
    super(message, options);
    this.key = key;
  }
}

/** @throws {ScheduleError} For an invalid cron expression or time zone, and for an expression that never matches. */
export async function parseSchedule(config: ScheduleConfig): Promise<Schedule> {
  if (config.type === 'cron') return cronSchedule(config.expression, config.timezone);
  const { intervalMs } = config;
  const latest = (untilMs: number) => Math.floor(untilMs / intervalMs) * intervalMs;
  return { next: (afterMs) => latest(afterMs) + intervalMs, latest };
}

const example = 'example: "30 3 * * mon-fri"';

async function cronSchedule(expression: string, timezone: string): Promise<Schedule> {
  checkTimezone(timezone);
  // Loaded here, because few agents need it.
  const { Cron } = await import('croner');
  let cron: InstanceType<typeof Cron>;
  try {
    cron = new Cron(expression, { timezone });
  } catch (cause) {
    const reason = errorText(cause).replace(/^Cron\w+: /, '');
    throw new ScheduleError('cron', `${reason} (${example})`, { cause });
  }
  // The library also takes a date in place of an expression.
  if (cron.getOnce() !== null)
    throw new ScheduleError('cron', `is not a cron expression (${example})`);
  if (cron.nextRun() === null) throw new ScheduleError('cron', 'matches no date in the future');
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
