import { duration, z } from '@tserf/agent/plugin';
import { mailOptions } from './channels/mail.js';
import { webhooks } from './channels/webhooks.js';

export const webhookNames = Object.keys(webhooks) as (keyof typeof webhooks)[];

export const optionsSchema = z
  .strictObject({
    ...z.strictObject(webhooks).partial().shape,
    mail: mailOptions.optional(),
    /** Whether to report on services, nodes and warnings. Without it, only events are sent. */
    alerts: z.boolean().default(true),
    /** A change waits this long for others, so that one cause gives one message. */
    collect: duration('10s'),
    /** A node that fails is reported after this time, unless a service is down because of it. */
    failed_for: duration('1m'),
    /** A problem that returns within this time is flapping. An event with the same text is sent at most once in it. */
    quiet: duration('5m'),
    /** Whether to mention new nodes. */
    joins: z.boolean().default(false),
  })
  .refine(
    (given) => given.mail !== undefined || webhookNames.some((name) => given[name] !== undefined),
    {
      error: `needs a channel: ${webhookNames.join(', ')} or mail`,
    },
  );

export type Options = z.output<typeof optionsSchema>;
