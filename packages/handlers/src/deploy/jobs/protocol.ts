import { defineProtocol, openEnum, z } from '@tserf/agent/plugin';
import { appNameSchema, processNameSchema } from '../app/names.js';

const reportSchema = z.object({
  name: processNameSchema,
  cron: z.string().max(200),
  timezone: z.string().max(100),
  isRunning: z.boolean(),
  /** Set while the app is stopped, in which case the job has no next run. */
  isStopped: z.boolean().optional(),
  nextMs: z.int().optional(),
  lastRun: z
    .object({
      scheduledAt: z.int(),
      result: openEnum(['succeeded', 'failed', 'unknown'], 'unknown'),
    })
    .optional(),
});

/** A job's schedule, and its `ScheduledTaskState` on one node. */
export type JobReport = Readonly<z.output<typeof reportSchema>>;

export const jobsProtocol = defineProtocol({
  plugin: 'deploy',
  queries: {
    /** Leaves out the commands, which may contain passwords. */
    jobs: {
      permission: 'read',
      input: z.object({ app: appNameSchema }),
      output: z.array(reportSchema).max(100),
    },
  },
});
