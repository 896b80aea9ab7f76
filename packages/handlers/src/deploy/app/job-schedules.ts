import { cronProblem, type Provenance } from '@tserf/agent/experimental';
import type { z } from '@tserf/agent/plugin';

/** The maximum number of jobs in a node's entry, and in a release's definition. */
export const jobLimit = 32;

/** Without a field for seconds or years, a job runs at most once a minute, and never expires. */
export const jobCronPattern = /^\s*(@\w+|\S+(\s+\S+){4})\s*$/;

type Schedules = Readonly<Record<string, { readonly cron: string; readonly timezone: string }>>;

/**
 * Reports the first invalid schedule, because each one can be slow to detect. Records are not
 * checked, so that they stay readable if a time zone or the syntax of cron changes.
 */
export function checkSchedules(
  { jobs = {} }: { jobs?: Schedules },
  context: z.RefinementCtx,
  origin: Provenance = 'submitted',
) {
  for (const [name, { cron, timezone }] of Object.entries(jobs).slice(0, jobLimit)) {
    const problem = jobCronPattern.test(cron) ? cronProblem(cron, timezone, origin) : undefined;
    if (problem === undefined) continue;
    const { key, message } = problem;
    context.addIssue({ code: 'custom', path: ['jobs', name, key], message });
    return;
  }
}
