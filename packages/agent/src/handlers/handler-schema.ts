import * as z from 'zod';
import { rightsSchema } from '../auth/token-schema.js';
import { anyDuration } from '../config/duration-schema.js';
import { eventForms, keysWithoutEffect, parseEventPattern } from '../node/events/event-pattern.js';

/** The largest answer to a query that a stream between members carries. */
const outputLimitBytes = 16 * 1_024 * 1_024;

const script = z.string().min(1, 'must not be empty');

const pattern = z.string().refine((text) => parseEventPattern(text) !== undefined, {
  error: ({ input }) => `unknown event '${input}' (expected ${eventForms})`,
});

const delay = anyDuration.refine((milliseconds) => milliseconds >= 0, 'must not be negative');

const interval = anyDuration.refine(
  (milliseconds) => milliseconds >= 1_000 && Number.isInteger(milliseconds),
  'must be at least 1s, in whole milliseconds',
);

const retry = z
  .strictObject({
    attempts: z.int().min(0).max(1_000).describe('How often a failed script runs again; 0.'),
    delay: delay.describe('Delay before the first retry; it doubles with each further one; 1s.'),
    max_delay: delay.describe('Longest delay between retries; 1m.'),
  })
  .partial();

/** The keys of an entry of `handlers:`. */
const entry = z.strictObject({
  name: z
    .string()
    .optional()
    .describe('Name in logs and counters; the script or the name of the plugin by default.'),
  script: z
    .union([script, z.array(z.string()).min(1, 'must name an executable')])
    .optional()
    .describe(
      'A command for the shell, or a list: an executable and its arguments, run without a shell.',
    ),
  use: z
    .string()
    .min(1, 'must name a plugin')
    .optional()
    .describe(
      'A plugin instead of a script: a package, or a file beside this one (./announce.js).',
    ),
  with: z.unknown().optional().describe('Options of the plugin.'),
  thread: z
    .boolean()
    .optional()
    .describe(
      'Runs the plugin in threads of its own, as many as `concurrency`, which are terminated when it hangs; false.',
    ),
  on: z
    .union([pattern, z.array(pattern).min(1, 'must name an event')])
    .optional()
    .describe(
      'Events that it runs for: *, member-join, user:NAME, query:NAME and the like. A plugin has a default.',
    ),
  every: interval
    .optional()
    .describe('Runs it at this interval, such as 5m: at :00, :05 and so on.'),
  cron: z
    .string()
    .optional()
    .describe('Runs it at the times of a cron expression, such as "30 3 * * mon-fri" or "@daily".'),
  timezone: z.string().optional().describe('Time zone of `cron`, such as America/New_York; UTC.'),
  where: z
    .record(z.string(), z.string())
    .optional()
    .describe('Patterns for tags or `name`: the nodes on which it runs.'),
  from: z
    .record(z.string(), z.string())
    .optional()
    .describe('Patterns for tags or `name`: the senders whose events it handles.'),
  signed: z
    .boolean()
    .optional()
    .describe('Handles user events and queries only if an operator has signed them; false.'),
  once: z
    .boolean()
    .optional()
    .describe(
      'Handles each user event and query once, also when it arrives again after a restart; false.',
    ),
  single: z
    .boolean()
    .optional()
    .describe('One of the members that match `where` handles each event and scheduled run; false.'),
  permissions: rightsSchema
    .optional()
    .describe(
      'What the token of the script allows, such as event:NAME or tags; read, or all on an open agent.',
    ),
  timeout: delay.optional().describe('The process group of a script that runs longer is killed.'),
  concurrency: z.int().min(1).max(1_000).optional().describe('How many runs at the same time; 1.'),
  queue: z.int().min(0).max(1_000_000).optional().describe('How many events may wait; 1024.'),
  retry: retry.optional().describe('Runs a failed script again.'),
  output_limit: z
    .int()
    .min(0)
    .max(outputLimitBytes)
    .optional()
    .describe('How many of the last bytes of output are kept; 8192.'),
});

/** One entry of `handlers:`. `handlerConfig` adds the defaults. */
export const handlerSchema = entry.superRefine(({ script, use, on, ...rest }, { addIssue }) => {
  const problem = (key: string, message: string) =>
    addIssue({ code: 'custom', path: [key], message });
  const isScheduled = rest.every !== undefined || rest.cron !== undefined;
  if (script === undefined && use === undefined)
    problem('script', 'is missing: a handler runs a script, or uses a plugin (use: NAME)');
  else if (script !== undefined && use !== undefined)
    problem('use', 'a handler has either a script or a plugin');
  else if (script !== undefined && on === undefined && !isScheduled)
    problem(
      'on',
      `is missing: it must be an event (${eventForms}), unless there is 'every' or 'cron'`,
    );
  if (rest.every !== undefined && rest.cron !== undefined)
    problem('cron', "a handler has either 'every' or 'cron'");
  if (rest.timezone !== undefined && rest.cron === undefined)
    problem('timezone', "is only for 'cron'");
  if (rest.once && use === undefined && !rest.name)
    problem('name', 'is missing: with once, a handler is known by its name');
  // A plugin without `on` has default events, which are known only when it is loaded.
  const events = [on ?? (isScheduled && use === undefined ? 'schedule' : [])].flat();
  for (const key of keysWithoutEffect(rest, events))
    problem(key, "is only for user events and queries, and 'on' names none");
  if (use === undefined && rest.with !== undefined) problem('with', 'only plugins have options');
  if (use !== undefined && rest.permissions !== undefined)
    problem('permissions', 'only for scripts: a plugin is a part of the agent');
  if (rest.thread && use === undefined)
    problem('thread', 'only for plugins: a script has a process of its own');
});

export type HandlerSettings = z.output<typeof handlerSchema>;
