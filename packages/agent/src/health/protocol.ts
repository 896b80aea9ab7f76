import { defineProtocol } from '@tserf/client';
import { z } from 'zod';
import { serviceNamePattern } from '../node/tags/down-tag.js';
import { openEnum } from '../system/open-enum.js';

/** Maximum number of services per plugin, and per node in a reply. */
export const serviceLimit = 1_000;

/** Maximum length of the name of a service or a warning, as in `serviceNamePattern`. */
export const nameLimit = 64;

/** Maximum length of the reason for a failure. */
export const reasonLimit = 500;

const share = z.number().min(0).max(1).optional();

/** The state and availability of a service, as its node reports them. */
export const serviceStatusSchema = z.object({
  name: z.string().regex(serviceNamePattern),
  /**
   * `unknown` until the first result. `starting` after the agent starts, until a check passes or
   * `startup_grace` expires.
   */
  state: openEnum(['up', 'down', 'starting', 'unknown'], 'unknown'),
  /** Whether results alternate so often that the service is unreliable. It may be up or down. */
  isFlapping: z.boolean(),
  /** Reason for the most recent failure, even if the service has recovered since. */
  reason: z.string().max(reasonLimit).optional(),
  /** Response time of the most recent check, if it passed and measured one. */
  responseMs: z.number().nonnegative().optional(),
  /** How long it has been in this state. */
  forMs: z.number().nonnegative().optional(),
  /**
   * Uptime over the last day, week and month, from 0 to 1. Periods without results are excluded.
   */
  day: share,
  week: share,
  month: share,
  /** One character per minute, oldest first. `1`: healthy, `0`: a check failed, `-`: no result. */
  lastHour: z.string().regex(/^[01-]{60}$/),
});

export type ServiceStatus = z.output<typeof serviceStatusSchema>;

/**
 * Asks agents for the services of all their plugins.
 *
 * @example
 * ```ts
 * for await (const reply of client.ask(servicesQuery, {}))
 *   if (reply.status === 'ok') console.log(reply.from, reply.output);
 * ```
 */
export const servicesQuery = defineProtocol({
  plugin: 'tserf',
  queries: {
    services: {
      permission: 'read',
      input: z.object({}),
      output: z.array(serviceStatusSchema).max(serviceLimit),
    },
  },
}).queries.services;

/** A condition on a node that needs attention but does not mark any service as down. */
export const warningSchema = z.object({
  /** The subject: a service name, or something like `disk`. */
  name: z.string().regex(serviceNamePattern),
  message: z.string().max(reasonLimit),
  /** Time since the warning was raised. It resets when the agent restarts. */
  forMs: z.number().nonnegative(),
});

export type Warning = z.output<typeof warningSchema>;

/**
 * Asks agents for all their warnings. The status has them too, but summarizes those of a node that
 * has dozens.
 */
export const warningsQuery = defineProtocol({
  plugin: 'tserf',
  queries: {
    warnings: {
      permission: 'read',
      input: z.object({}),
      output: z.array(warningSchema).max(serviceLimit),
    },
  },
}).queries.warnings;
