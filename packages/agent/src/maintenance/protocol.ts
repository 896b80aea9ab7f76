import { defineProtocol, type OutputOf } from '@tserf/client';
import { z } from 'zod';
import { serviceLimit } from '../health/protocol.js';
import { maintenancePlugin } from '../node/declared-queries.js';
import type { NodeRecord } from '../node/node-record.js';
import { serviceNamePattern } from '../node/tags/down-tag.js';
import { maintenanceLimits } from './command.js';

/** How many records are fetched at once. They fit into one reply. */
export const fetchLimit = 50;

/** Maximum length of a reason in a reply. */
export const messageLimit = 1_000;

const name = z.string().min(1).max(maintenanceLimits.nameLength);
const text = z.string().max(maintenanceLimits.textBytes);
const time = z.int().nonnegative().max(8.64e15);
const message = z.string().max(messageLimit);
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

/** Why a command cannot be carried out now. */
const obstacles = [
  /** A rollout or another command has a lease. Ask again, for as long as it takes. */
  z.object({ status: z.literal('waiting'), reason: z.string() }),
  /** A node is silent, or its check has no result yet. Ask again for a while. */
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
    /** What did not work, such as writing the record to the disk. */
    problem: message.optional(),
  }),
  z.object({ status: z.literal('refused'), reason: message }),
]);

export type StoreReply = z.output<typeof storeReplySchema>;

/**
 * What every agent answers about maintenance and retirement. See docs/guides/maintenance.md, "How it works".
 *
 * ```text
 * client → agent:   check → ready, (the operator signs), submit → done
 * agent → members:  describe, (leases), store
 * anti-entropy:     compare → keys, fetch → records
 * ```
 */
export const maintenanceProtocol = defineProtocol({
  plugin: maintenancePlugin,
  requests: {
    /** The records that are in effect. */
    list: { permission: 'read', input: z.object({}), output: z.array(nodeRecordSchema) },
    /** Whether a command would be carried out now. It changes nothing. The command must be dated after `afterMs`. */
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
    /** Carries out a signed command, and sends it to all live members. */
    submit: {
      permission: 'plugin',
      input: z.object({ text }),
      output: z.discriminatedUnion('status', [
        z.object({
          status: z.literal('done'),
          /** Whether the node has `drain=true` now. Missing if it is off. */
          isDrained: z.boolean().optional(),
          storedOn: z.int(),
          /** The members that have refused the record or could not act on it. */
          problems: z.array(z.object({ node: name, reason: message })),
          /** The members that are down or did not answer. They get it by anti-entropy, unless they run Serf. */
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
        /** For how much longer the member is in maintenance. */
        remainingMs: z.number().nonnegative(),
      }),
    },
    store: { permission: 'member', input: z.object({ text }), output: storeReplySchema },
    /** Lists the member's records, unless it has the same digest. Then it compares with the sender, too, unless `isReply`. */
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
