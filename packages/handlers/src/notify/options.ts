import { duration, durationOrZero, z } from '@tserf/agent/plugin';
import { mailOptions } from './channels/mail.js';
import { webhooks } from './channels/webhooks.js';

export const webhookNames = Object.keys(webhooks) as (keyof typeof webhooks)[];

export const optionsSchema = z
  .strictObject({
    ...z.strictObject(webhooks).partial().shape,
    mail: mailOptions.optional().describe('Sends email through an SMTP server.'),
    shared_as: z
      .string()
      .min(1)
      .optional()
      .describe(
        'A name for these channels that is not secret, such as `ops`. Nodes that use the same name take turns, so that each message is sent once. Without it, every node sends its own copy to `ntfy`, `pagerduty` and `webhook`. Never use the same name for different destinations.',
      ),
    alerts: z
      .boolean()
      .default(true)
      .describe(
        'Whether to send alerts about services, nodes and warnings. With `false`, only events are sent.',
      ),
    group_wait: durationOrZero('10s').describe(
      'How long to wait for related changes before sending an alert, so that changes with a common cause are reported in a single message. Raise it if your checks run less often than every 10 seconds.',
    ),
    failed_for: durationOrZero('1m').describe(
      'How long a node must be down before it is reported. This delay does not apply if the failure takes a service down.',
    ),
    repeat_window: duration('5m').describe(
      'The window for flap detection and deduplication. A problem that recurs within this window is reported as flapping, and its recovery is reported only after it has stayed resolved for this long. Events with the same text are sent once per window, and the next message says how often they occurred.',
    ),
    joins: z.boolean().default(false).describe('Whether to also report nodes that join.'),
  })
  .refine(
    (given) => given.mail !== undefined || webhookNames.some((name) => given[name] !== undefined),
    {
      error: `needs a channel: ${webhookNames.join(', ')} or mail`,
    },
  );

export type Options = z.output<typeof optionsSchema>;
