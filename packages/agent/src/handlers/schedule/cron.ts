import { errorText, type Provenance } from '@tserf/core/internal';
import { Cron } from 'croner';

/** What is wrong with a cron schedule. `key` identifies the offending setting. */
export interface CronProblem {
  readonly key: 'cron' | 'timezone';
  readonly message: string;
}

const example = 'example: "30 3 * * mon-fri"';

/** The runtime maps other abbreviations to places that users don't expect, such as BST to Dhaka. */
const ambiguousZone = /^(?!UTC|GMT|[CEMW]ET)[a-z]{3}$/i;

/**
 * Checks a cron expression and its time zone. The result depends on the date and on the runtime's list
 * of time zones. Finding that an expression never matches can take 100 ms.
 *
 * @param origin A `stored` schedule only has to work, while a `submitted` one must also be unambiguous.
 */
export function cronProblem(
  expression: string,
  timezone = 'UTC',
  origin: Provenance = 'submitted',
): CronProblem | undefined {
  if (origin === 'submitted' && ambiguousZone.test(timezone)) {
    const message = `the abbreviation '${timezone}' is ambiguous: name a place (example: Europe/London)`;
    return { key: 'timezone', message };
  }
  try {
    new Intl.DateTimeFormat('en', { timeZone: timezone });
  } catch {
    const message = `unknown time zone '${timezone}' (example: America/New_York)`;
    return { key: 'timezone', message };
  }
  const message = expressionProblem(expression, timezone);
  return message === undefined ? undefined : { key: 'cron', message };
}

/** Returns the occurrences of a valid expression. See `Schedule`. */
export function cronSchedule(expression: string, timezone: string) {
  const cron = new Cron(expression, { timezone });
  return {
    next: (afterMs: number) => cron.nextRun(new Date(afterMs))?.getTime() ?? Infinity,
    latest(untilMs: number) {
      const nextSecond = new Date(Math.floor(untilMs / 1_000) * 1_000 + 1_000);
      return cron.previousRuns(1, nextSecond)[0]?.getTime() ?? -Infinity;
    },
  };
}

function expressionProblem(expression: string, timezone: string): string | undefined {
  try {
    const cron = new Cron(expression, { timezone });
    // The library also accepts a date instead of an expression.
    if (cron.getOnce() !== null) return `is not a cron expression (${example})`;
    return cron.nextRun() === null ? 'does not match any future date' : undefined;
  } catch (error) {
    return `${errorText(error).replace(/^Cron\w+: /, '')} (${example})`;
  }
}
