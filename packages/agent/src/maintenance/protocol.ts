import { defineProtocol, type OutputOf } from '@tserf/client';
import { z } from 'zod';
import { serviceLimit } from '../health/protocol.js';
import { maintenancePlugin } from '../node/declared-queries.js';
import type { NodeRecord } from '../node/node-record.js';
import { serviceNamePattern } from '../node/tags/down-tag.js';
import { openEnum } from '../system/open-enum.js';
import { maintenanceLimits } from './command.js';

/** Number of records per fetch, chosen so that they fit in one reply. */
export const fetchLimit = 50;

/** Maximum length of a reason in a reply. */
export const messageLimit = 1_000;

/** Maximum number of notes, and of problems, that a retired node reports. */
export const reportLimit = 100;

const name = z.string().min(1).max(maintenanceLimits.nameLength);
const text = z.string().max(maintenanceLimits.textBytes);
const time = z.int().nonnegative().max(8.64e15);
const message = z.string().max(messageLimit);
const lines = z
  .array(message)
  .max(reportLimit + 1)
  .readonly();
const key = z.string().max(32);

const recordFields = { node: name, by: z.string(), atMs: time };

const nodeRecordSchema = z.discriminatedUnion('type', [
  z.object({
    ...recordFields,
    type: z.literal('maintenance'),
    untilMs: time,
    reason: z.string().optional(),
  }),
  z.object({ ...recordFields, type: z.literal('retired') }),
]) satisfies z.ZodType<NodeRecord>;

/** A type of record that a newer version has added. */
const newerRecordSchema = z.object({ ...recordFields, type: openEnum(['unknown'], 'unknown') });

/** Reasons why a command cannot be executed right now. */
const obstacles = [
  /** A rollout or another command holds a lease. Retry indefinitely. */
  z.object({ status: z.literal('waiting'), reason: z.string() }),
  /** A node is not responding, or its check has no result yet. Retry for a limited time. */
  z.object({ status: z.literal('unsettled'), reason: z.string() }),
  z.object({ status: z.literal('refused'), reason: z.string() }),
] as const;

export type Obstacle = z.output<(typeof obstacles)[number]>;

/** A member's reply to `store`. */
const storeReplySchema = z.discriminatedUnion('status', [
  z.object({
    status: z.literal('stored'),
    /** Whether the member now has `drain=true`. */
    isDrained: z.boolean(),
    /** Describes a partial failure, such as being unable to write the record to disk. */
    problem: message.optional(),
  }),
  z.object({ status: z.literal('refused'), reason: message }),
]);

export type StoreReply = z.output<typeof storeReplySchema>;

/**
 * The requests and queries for maintenance and retirement, which every agent serves. See
 * docs/guides/maintenance.md, "How it works".
 *
 * ```text
 * client → agent:   check → ready, (the operator signs), submit → done
 * agent → members:  describe, (leases), store
 * client → node:    retirement → stopping, …, finished
 * anti-entropy:     compare → keys, fetch → records
 * ```
 */
export const maintenanceProtocol = defineProtocol({
  plugin: maintenancePlugin,
  requests: {
    /** Lists the records that are in effect. */
    list: {
      permission: 'read',
      input: z.object({}),
      output: z.array(nodeRecordSchema.or(newerRecordSchema)),
    },
    /**
     * Checks whether a command would be executed now, without changing anything. The command must
     * be dated after `afterMs`.
     */
    check: {
      permission: 'plugin',
      input: z.object({
        node: name,
        verb: z.enum(['start', 'end', 'retire']),
        allowDowntime: z.boolean(),
      }),
      output: z.discriminatedUnion('status', [
        z.object({ status: z.literal('ready'), afterMs: time }),
        ...obstacles,
      ]),
    },
    /** Executes a signed command and sends it to all live members. */
    submit: {
      permission: 'plugin',
      input: z.object({ text }),
      output: z.discriminatedUnion('status', [
        z.object({
          status: z.literal('done'),
          /** Whether the node now has `drain=true`. Omitted if the node is offline. */
          isDrained: z.boolean().optional(),
          storedOn: z.int(),
          /** The members that rejected the record or could not apply it. */
          problems: z.array(z.object({ node: name, reason: message })),
          /**
           * The members that are down or did not respond. They receive the record through
           * anti-entropy, unless they run Serf.
           */
          unreached: z.array(name),
        }),
        ...obstacles,
      ]),
    },
  },
  queries: {
    describe: {
      permission: 'member',
      input: z.object({}),
      output: z.object({
        services: z.array(z.string().regex(serviceNamePattern)).max(serviceLimit),
        firstStartMs: time,
        /** Time left in the member's maintenance window. */
        remainingMs: z.number().nonnegative(),
      }),
    },
    store: { permission: 'member', input: z.object({ text }), output: storeReplySchema },
    /** Asks a retired member whether its plugins have stopped what they run. */
    retirement: {
      permission: 'read',
      input: z.object({}),
      output: z.discriminatedUnion('status', [
        z.object({ status: z.literal('not-retired') }),
        z.object({ status: z.literal('stopping') }),
        z.object({ status: z.literal('finished'), notes: lines, problems: lines }),
      ]),
    },
    /**
     * Lists the member's record keys if its digest differs. In that case it also starts a
     * comparison with the sender, unless `isReply` is set.
     */
    compare: {
      permission: 'member',
      input: z.object({ digest: key, isReply: z.boolean() }),
      output: z.array(key).max(2 * maintenanceLimits.records),
    },
    fetch: {
      permission: 'member',
      input: z.object({ keys: z.array(key).max(fetchLimit) }),
      output: z.array(z.object({ text, isReplaced: z.boolean() })).max(fetchLimit),
    },
  },
});

type Requests = typeof maintenanceProtocol.requests;

export type CheckReply = OutputOf<Requests['check']>;
export type SubmitReply = OutputOf<Requests['submit']>;
