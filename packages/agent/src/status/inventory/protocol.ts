import { defineProtocol } from '@tserf/client';
import { printable } from '@tserf/core/internal';
import { z } from 'zod';
import { serviceLimit } from '../../health/protocol.js';
import { versionLimit } from '../../health/service-report.js';
import { agentPlugin } from '../../node/declared-queries.js';
import { serviceNamePattern } from '../../node/tags/down-tag.js';

/** Maximum number of nodes in an inventory, and of services on all of them together. */
export const inventoryLimits = { nodes: 20_000, services: 100_000 };

/** The number of hashes in a digest. */
export const bucketCount = 64;

const entrySchema = z.object({
  node: z.string().min(1).max(512),
  /** Of two entries for a node, the one with the higher revision wins. */
  revision: z.int().positive(),
  isEphemeral: z.boolean(),
  /** Makes the entry a tombstone. */
  isRemoved: z.boolean(),
  services: z
    .array(
      z.object({
        name: z.string().regex(serviceNamePattern),
        condition: z.enum(['ready', 'empty', 'starting']),
        version: z
          .string()
          .max(versionLimit)
          .refine((version) => printable(version) === version)
          .optional(),
      }),
    )
    .max(serviceLimit)
    .refine((services) => new Set(services.map(({ name }) => name)).size === services.length)
    .readonly(),
});

/** What an agent says about itself. Others change it only to remove the node, or a service of a node that is away. */
export type Entry = Readonly<z.output<typeof entrySchema>>;

/** An entry, and for how long its sender has missed the node. A duration doesn't depend on the sender's clock being right. */
export const sharedEntrySchema = z.object({
  entry: entrySchema,
  absence: z
    .object({ cause: z.enum(['failed', 'stopped']), forMs: z.int().nonnegative().max(1e12) })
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
    /** Gossips a changed entry. Without one, it was too large for gossip, and the receivers sync with the sender. */
    announce: {
      permission: 'member',
      input: z.object({ changed: sharedEntrySchema.optional() }),
    },
    /** If the digests differ, the receiver then syncs with the sender, unless this is already such a follow-up. */
    sync: {
      permission: 'member',
      input: z.object({
        digest: z.array(z.int32()).length(bucketCount),
        /** Also asks for the entries of all missing nodes, to learn since when they are away. */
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
