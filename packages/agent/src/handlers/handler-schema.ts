import * as z from 'zod';
import { permissionsSchema } from '../auth/token-schema.js';
import { anyDuration } from '../config/duration-schema.js';
import { localPath } from '../config/path-schema.js';
import {
  eventForms,
  keysWithoutEffect,
  parseEventPattern,
  patternMistake,
} from '../node/events/event-pattern.js';

/** Maximum size of a query response sent over a stream. */
const outputLimitBytes = 16 * 1_024 * 1_024;

const script = z.string().min(1, 'must not be empty');

const pattern = z.string().superRefine((text, { addIssue }) => {
  const mistake = patternMistake(text);
  if (mistake === undefined && parseEventPattern(text) !== undefined) return;
  addIssue({
    code: 'custom',
    message: mistake ?? `unknown event '${text}' (expected ${eventForms})`,
  });
});

const delay = anyDuration.refine((milliseconds) => milliseconds >= 0, 'must not be negative');

const interval = anyDuration.refine(
  (milliseconds) => milliseconds >= 1_000 && Number.isInteger(milliseconds),
  'must be at least 1s, in whole milliseconds',
);

const retry = z
  .strictObject({
    attempts: z.int().min(0).max(1_000).describe('Number of retries. Default: 0.'),
    delay: delay.describe(
      'Delay before the first retry. It doubles after each retry. Default: 1s.',
    ),
    max_delay: delay.describe('Maximum delay between retries. Default: 1m.'),
  })
  .partial();

/** The keys of an entry of `handlers:`. */
const entry = z.strictObject({
  name: z
    .string()
    .optional()
    .describe(
      'Name of the handler in logs and counters. Default: the script or the plugin name. Clients without the permission monitor see the name of a script only if it consists of letters, digits, dots, dashes and underscores.',
    ),
  script: z
    .union([script, z.array(z.string()).min(1, 'must name an executable')])
    .optional()
    .describe('A shell command, or a list (executable, then arguments) to run without a shell.'),
  use: localPath()
    .min(1, 'must name a plugin')
    .optional()
    .describe(
      'Plugin to run instead of a script: a package name, or a path relative to this file (./announce.js).',
    ),
  with: z.unknown().optional().describe('Options to pass to the plugin.'),
  thread: z
    .boolean()
    .optional()
    .describe(
      'Run the plugin in up to `concurrency` worker threads, which are terminated if the plugin hangs. Default: false.',
    ),
  on: z
    .union([pattern, z.array(pattern).min(1, 'must name an event')])
    .optional()
    .describe(
      'Events to handle, such as *, member-join, user:NAME or query:NAME. Plugins have their own default.',
    ),
  every: interval
    .optional()
    .describe('Run at this interval, aligned to the clock: 5m runs at :00, :05 and so on.'),
  cron: z
    .string()
    .optional()
    .describe('Run on a cron schedule, such as "30 3 * * mon-fri" or "@daily".'),
  timezone: z
    .string()
    .optional()
    .describe('Time zone for `cron`, such as America/New_York. Default: UTC.'),
  where: z
    .record(z.string(), z.string())
    .optional()
    .describe('Only nodes whose tags or `name` match these patterns have the entry.'),
  from: z
    .record(z.string(), z.string())
    .optional()
    .describe('Handle only events from senders whose tags or `name` match these patterns.'),
  signed: z
    .boolean()
    .optional()
    .describe(
      'Handle user events and queries only if an operator has signed them. Default: false.',
    ),
  coalesce: z
    .boolean()
    .optional()
    .describe(
      'Of the user events with one name that follow each other within a second, handle only the first and the latest, if their senders allow it. Default: false.',
    ),
  once: z
    .boolean()
    .optional()
    .describe(
      'Handle each user event and query only once, even if it is redelivered after a restart. Default: false.',
    ),
  single: z
    .boolean()
    .optional()
    .describe(
      'Handle each event and scheduled run on only one of the members that have this handler and match `where`. Default: false.',
    ),
  quorum: z
    .int()
    .min(1)
    .optional()
    .describe(
      'With `single`, user events and scheduled runs wait, and other events are not handled, while fewer live members than this match `where`. Default: 1.',
    ),
  permissions: permissionsSchema
    .optional()
    .describe(
      "Permissions of the script's token, such as event:NAME or tags. Default: all, or read if the agent has tokens, rpc_auth, a plugin such as deploy, or rpc_anonymous set to read or none.",
    ),
  timeout: delay
    .optional()
    .describe('Time limit for each run. If a script exceeds it, its process group is killed.'),
  concurrency: z
    .int()
    .min(1)
    .max(1_000)
    .optional()
    .describe('Maximum number of concurrent runs. Default: 1.'),
  queue: z
    .int()
    .min(0)
    .max(1_000_000)
    .optional()
    .describe(
      'Maximum number of queued events. With `single`, it also limits what a standby keeps. Default: 16384.',
    ),
  retry: retry.optional().describe('Retry failed runs with exponential backoff.'),
  output_limit: z
    .int()
    .min(0)
    .max(outputLimitBytes)
    .optional()
    .describe('Number of bytes to keep from the end of the output. Default: 8192.'),
});

/** One `handlers:` entry. `handlerConfig` applies the defaults. */
export const handlerSchema = entry.superRefine(({ script, use, on, ...rest }, { addIssue }) => {
  const problem = (key: string, message: string) =>
    addIssue({ code: 'custom', path: [key], message });
  const isScheduled = rest.every !== undefined || rest.cron !== undefined;
  if (script === undefined && use === undefined)
    problem('script', 'is missing: a handler needs either a script or a plugin (use: NAME)');
  else if (script !== undefined && use !== undefined)
    problem('use', 'a handler cannot have both a script and a plugin');
  else if (script !== undefined && on === undefined && !isScheduled)
    problem('on', `is missing: specify an event (${eventForms}), or set 'every' or 'cron'`);
  if (rest.every !== undefined && rest.cron !== undefined)
    problem('cron', "a handler cannot have both 'every' and 'cron'");
  if (rest.timezone !== undefined && rest.cron === undefined)
    problem('timezone', "applies only to 'cron'");
  if (rest.quorum !== undefined && !rest.single) problem('quorum', "applies only to 'single'");
  if (rest.once && use === undefined && !rest.name)
    problem('name', "is missing: a handler with 'once' needs a name");
  // A plugin without `on` has default events, which are unknown until it is loaded.
  const events = [on ?? (isScheduled && use === undefined ? 'schedule' : [])].flat();
  for (const key of keysWithoutEffect(rest, events))
    problem(key, "applies only to user events and queries, and 'on' includes neither");
  if (rest.coalesce && events.length > 0 && !events.some((event) => /^(\*$|user\b)/.test(event)))
    problem('coalesce', "applies only to user events, and 'on' includes none");
  if (use === undefined && rest.with !== undefined) problem('with', 'only plugins have options');
  if (use !== undefined && rest.permissions !== undefined)
    problem('permissions', 'applies only to scripts, because a plugin runs inside the agent');
  if (rest.thread && use === undefined)
    problem('thread', 'applies only to plugins, because a script already runs in its own process');
});

export type HandlerSettings = z.output<typeof handlerSchema> & {
  /** See `PluginConfig.texts`. */
  readonly texts?: unknown;
};

/** An entry of `handlers:` as it is written in a configuration file. */
export type HandlerEntry = z.input<typeof handlerSchema>;
