import { duration, z } from '@tserf/agent/plugin';
import { mailOptions } from './channels/mail.js';
import { webhooks } from './channels/webhooks.js';

export const webhookNames = Object.keys(webhooks) as (keyof typeof webhooks)[];

export const optionsSchema = z
  .strictObject({
    ...z.strictObject(webhooks).partial().shape,
    mail: mailOptions.optional().describe('Sends email through an SMTP server.'),
    alerts: z
      .boolean()
      .default(true)
      .describe(
        'Whether to send alerts about services, nodes and warnings. With `false`, only events are sent.',
      ),
    collect: duration('10s').describe(
      'How long a change waits for related ones, so that one cause produces one message. Raise it if your checks run less often than every 10 seconds.',
    ),
    failed_for: duration('1m').describe(
      'How long a failed node may stay away before it is reported, unless a service is down because of it.',
    ),
    quiet: duration('5m').describe(
      'A problem that returns within this time is reported as flapping, and its recovery is reported only once it has lasted this long. Events with the same text are sent once in this time, and the next message says how often they occurred.',
    ),
    joins: z.boolean().default(false).describe('Whether to report new nodes too.'),
  })
  .refine(
    (given) => given.mail !== undefined || webhookNames.some((name) => given[name] !== undefined),
    {
      error: `needs a channel: ${webhookNames.join(', ')} or mail`,
    },
  );

export type Options = z.output<typeof optionsSchema>;
