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

  constructor(key: ScheduleError['key'], message: string) {
    super(message);
    this.key = key;
  }
}

/**
 * @throws {ScheduleError} For an invalid cron expression or time zone, and for an expression that
 *   never matches.
 */
export async function parseSchedule(config: ScheduleConfig): Promise<Schedule> {
  if (config.type === 'cron') return parseCron(config.expression, config.timezone);
  const { intervalMs } = config;
  const latest = (untilMs: number) => Math.floor(untilMs / intervalMs) * intervalMs;
  return { next: (afterMs) => latest(afterMs) + intervalMs, latest };
}

async function parseCron(expression: string, timezone: string): Promise<Schedule> {
  // Imported lazily, because most agents don't need it.
  const { cronProblem, cronSchedule } = await import('./cron.js');
  const problem = cronProblem(expression, timezone);
  if (problem !== undefined) throw new ScheduleError(problem.key, problem.message);
  return cronSchedule(expression, timezone);
}
