import { defineProtocol } from '@tserf/client';
import { printable } from '@tserf/core/internal';
import { z } from 'zod';
import { publishedPoolsSchema } from '../../health/pools/protocol.js';
import { serviceLimit, warningSchema } from '../../health/protocol.js';
import { healthPathPattern, stopperLimit, versionLimit } from '../../health/service-report.js';
import { doubts, interimHealths, publishedConditions } from '../../health/vocabulary.js';
import { agentPlugin } from '../../node/declared-queries.js';
import { serviceNamePattern } from '../../node/tags/down-tag.js';
import { openEnum } from '../../system/open-enum.js';

/**
 * Maximum number of nodes in an inventory, and of services across all nodes. Pools and the servers
 * that they list count as services.
 */
export const inventoryLimits = { nodes: 20_000, services: 100_000 };

/** Maximum number of plugins in an entry, and the maximum length of their names. */
export const pluginLimits = { count: 100, nameLength: 128 };

/** Maximum number of warnings in an entry. */
export const warningLimit = 32;

/** The number of hashes in a digest. */
export const bucketCount = 64;

const versionSchema = z
  .string()
  .max(versionLimit)
  .refine((version) => printable(version) === version);

const stopSchema = z.object({
  by: z
    .string()
    .max(stopperLimit)
    .refine((by) => printable(by) === by),
  atMs: z.int(),
});

const entrySchema = z.object({
  node: z.string().min(1).max(512),
  /** Of two entries for a node, the one with the higher revision wins. */
  revision: z.int().positive(),
  tserfVersion: versionSchema.optional(),
  isEphemeral: z.boolean(),
  /** Makes the entry a tombstone. */
  isRemoved: z.boolean(),
  plugins: z.array(z.string().max(pluginLimits.nameLength)).max(pluginLimits.count).readonly(),
  warnings: z
    .array(warningSchema.omit({ forMs: true }))
    .max(warningLimit)
    .refine((warnings) => warnings.every(({ message }) => printable(message) === message))
    .refine((warnings) => new Set(warnings.map(({ name }) => name)).size === warnings.length)
    .readonly()
    .optional(),
  pools: publishedPoolsSchema.optional(),
  services: z
    .array(
      z.object({
        name: z.string().regex(serviceNamePattern),
        owner: z.string().regex(serviceNamePattern).optional(),
        condition: openEnum(publishedConditions, 'starting'),
        isBuilding: z.boolean().optional(),
        isBehind: z.boolean().optional(),
        stop: stopSchema.optional(),
        isStopping: z.boolean().optional(),
        startedMs: z.int().optional(),
        doubt: openEnum(doubts, 'inconclusive').optional(),
        isDown: z.boolean().optional(),
        interim: openEnum(interimHealths, 'failing').optional(),
        healthPath: z.string().regex(healthPathPattern).optional(),
        version: versionSchema.optional(),
      }),
    )
    .max(serviceLimit)
    .refine((services) => new Set(services.map(({ name }) => name)).size === services.length)
    .readonly(),
});

/**
 * An agent's description of itself. Other agents modify an entry only to remove the node, or to
 * remove a service from an absent node.
 */
export type Entry = Readonly<z.output<typeof entrySchema>>;

/**
 * An entry, plus how long the sender has seen the node as absent. A duration is used so that clock
 * skew doesn't matter.
 */
export const sharedEntrySchema = z.object({
  entry: entrySchema,
  absence: z
    .object({
      cause: openEnum(['failed', 'stopped'], 'failed'),
      forMs: z.int().nonnegative().max(1e12),
    })
    .optional(),
});

export type SharedEntry = Readonly<z.output<typeof sharedEntrySchema>>;

/**
 * How agents replicate the inventory. See docs/internals/protocol/inventory.md.
 *
 * ```text
 * announce(entry) → all members            sync(digest) → the entries of the buckets that differ
 * ```
 */
export const inventoryProtocol = defineProtocol({
  plugin: agentPlugin,
  queries: {
    /**
     * Gossips a changed entry. If the entry is omitted because it is too large for gossip,
     * receivers sync with the sender.
     */
    announce: {
      permission: 'member',
      input: z.object({ changed: sharedEntrySchema.optional() }),
    },
    /**
     * Returns the entries in the buckets whose hashes differ. If any differ, the receiver also
     * syncs with the sender, unless this query is itself such a follow-up.
     */
    sync: {
      permission: 'member',
      input: z.object({
        digest: z.array(z.int32()).length(bucketCount),
        /**
         * Also requests the entries of all missing nodes, to learn how long they have been absent.
         */
        wantsMissing: z.boolean(),
        isFollowUp: z.boolean(),
      }),
      output: z.object({
        entries: z.array(sharedEntrySchema).max(inventoryLimits.nodes),
        isTruncated: z.boolean(),
      }),
    },
  },
});
