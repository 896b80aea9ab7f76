import { duration, z } from '@tserf/agent/plugin';
import { mailOptions } from './mail.js';
import { webhooks } from './webhooks.js';

export const webhookNames = Object.keys(webhooks) as (keyof typeof webhooks)[];

export const optionsSchema = z
  .strictObject({
    ...z.strictObject(webhooks).partial().shape,
    mail: mailOptions.optional(),
    /** The first event waits this long for others, so that one message has all of them. */
    collect: duration('10s'),
    /** The same news about a node or a service is sent no earlier than this after the last time. */
    quiet: duration('5m'),
    /** Whether to mention members that join and were not away before. */
    joins: z.boolean().default(false),
  })
  .refine(
    (given) => given.mail !== undefined || webhookNames.some((name) => given[name] !== undefined),
    {
      error: `needs a channel: ${webhookNames.join(', ')} or mail`,
    },
  );
