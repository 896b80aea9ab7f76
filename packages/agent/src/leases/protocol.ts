import { defineProtocol } from '@tserf/client';
import { z } from 'zod';
import { reportedPoolLimits } from '../health/pools/pool.js';
import { behindOnLimits, reportReasonLimit } from '../health/service-report.js';
import { availabilities } from '../health/vocabulary.js';
import { agentPlugin } from '../node/declared-queries.js';
import { serviceNamePattern } from '../node/tags/down-tag.js';
import { openEnum } from '../system/open-enum.js';
import { leaseLimits } from './limits.js';

const token = z.string().min(1).max(64);
const seq = z.int().nonnegative();
const memberName = z.string().min(1).max(leaseLimits.memberNameLength);
const serviceName = z.string().regex(serviceNamePattern);
const keys = z.array(z.string().min(1).max(200)).max(leaseLimits.keys);
const services = z.array(serviceName).max(leaseLimits.services);

/** Who holds a lease, or waits for one. */
export const leaseHolderSchema = z.object({
  id: z.string().min(1).max(64),
  /** The member that acts for the holder. */
  coordinator: memberName,
  /** A human-readable description, such as `deploy shop 1.2 by ada`. */
  description: z.string().max(300),
  /** Set if `tserf COMMAND cancel RESOURCE` stops the holder. */
  cancel: z
    .object({ command: z.string().regex(/^[\w-]{1,64}$/), resource: z.string().max(1_024) })
    .optional(),
  /** Whether it waits for `tserf COMMAND promote RESOURCE`. Each renewal updates this. */
  isPaused: z.boolean().optional(),
  /** Holders that perform the same operation have the same fingerprint. */
  fingerprint: z.string().max(64).optional(),
  /**
   * When the holder first requested the lease, in milliseconds since the epoch. Waiters are ordered
   * by this time.
   */
  sinceMs: z.number().nonnegative(),
  /** Whether a non-preemptible holder may take over the lease. */
  isPreemptible: z.boolean(),
});

export type LeaseHolder = Readonly<z.output<typeof leaseHolderSchema>>;

/** The schema of a `ServiceReport`. */
const serviceReportSchema = z.object({
  name: serviceName,
  availability: openEnum(availabilities, 'pending'),
  isBehind: z.boolean().optional(),
  behindOn: z.array(z.string().max(behindOnLimits.nameLength)).max(behindOnLimits.count).optional(),
  reason: z.string().max(reportReasonLimit).optional(),
  isUnconfirmed: z.boolean().optional(),
  isFailing: z.boolean().optional(),
  pools: z
    .array(z.string().max(reportedPoolLimits.nameLength))
    .max(reportedPoolLimits.count)
    .optional(),
});

const reports = z.array(serviceReportSchema).max(leaseLimits.services);
const expired = z.object({ status: z.literal('expired') });

/**
 * The queries that a coordinator uses to lease services on a node. Every agent serves them,
 * regardless of which plugins it runs. Keys are opaque strings, and two leases conflict if they
 * share a key. Replies list only the services that the node runs. A node that already has 256
 * leases or waiters replies with the error `BUSY`. See docs/internals/protocol/rollouts.md,
 * "Leases".
 *
 * ```text
 * survey → offer      acquire(offer) → granted      renew(offer, 1), renew(offer, 2), …      release(offer)
 *                     wait(offer, 1) → behind       wait(offer, 2) → next                    release(offer)
 * ```
 */
export const leaseProtocol = defineProtocol({
  plugin: agentPlugin,
  queries: {
    /**
     * Reports cached state without running checks. The `offer` can be redeemed within 60 s as the
     * token of one lease or waiter.
     */
    survey: {
      permission: 'member',
      input: z.object({ keys, services }),
      output: z.object({
        offer: token,
        services: reports,
        holder: leaseHolderSchema.optional(),
        waiter: leaseHolderSchema.optional(),
      }),
    },
    /**
     * Leases all keys atomically and checks the services. Idempotent. Waiters don't block this
     * query, and a waiter that acquires the lease with its own token is removed from the queue.
     */
    acquire: {
      permission: 'member',
      input: z.object({ token, keys, services, holder: leaseHolderSchema }),
      output: z.discriminatedUnion('status', [
        z.object({ status: z.literal('granted'), services: reports }),
        z.object({ status: z.literal('held'), by: leaseHolderSchema }),
        expired,
      ]),
    },
    /**
     * Checks the lease's services, and extends the lease if `seq` is higher than any previous
     * value.
     */
    renew: {
      permission: 'member',
      input: z.object({ token, seq, isPaused: z.boolean().optional() }),
      output: z.discriminatedUnion('status', [
        z.object({ status: z.literal('renewed'), services: reports }),
        expired,
      ]),
    },
    /**
     * Joins the queue for 15 s. A repeated call extends that time if `seq` is higher than any
     * previous value.
     */
    wait: {
      permission: 'member',
      input: z.object({ token, seq, keys, holder: leaseHolderSchema }),
      output: z.discriminatedUnion('status', [
        z.object({ status: z.literal('next') }),
        z.object({ status: z.literal('behind'), holder: leaseHolderSchema }),
        expired,
      ]),
    },
    /** Releases a lease, a queue position or an offer. */
    release: {
      permission: 'member',
      input: z.object({ token }),
      output: z.null(),
    },
  },
});

/**
 * Asks agents who holds leases on their nodes, which reveals the rollouts in progress for all
 * plugins.
 */
export const leasesQuery = defineProtocol({
  plugin: agentPlugin,
  queries: {
    leases: {
      permission: 'read',
      input: z.object({}),
      output: z.array(z.object({ holder: leaseHolderSchema, services })).max(leaseLimits.claims),
    },
  },
}).queries.leases;
