// See docs/internals/protocol/content.md, "Transfer".

import { shortList } from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';
import { batchChunksLimit } from '../manifest/batches.js';

/**
 * Validates a hex SHA-256 hash. Use it for the `manifest` field of a content schema, which
 * identifies a set of files.
 */
export const sha256Schema = z.string().regex(/^[0-9a-f]{64}$/, 'must be a hex SHA-256 hash');

export const batchSchema = z.array(z.int32().nonnegative()).min(1).max(batchChunksLimit).readonly();

export const batchRequestSchema = z.object({ manifest: sha256Schema, batch: batchSchema });

export type BatchRequest = Readonly<z.output<typeof batchRequestSchema>>;

/**
 * - `sent`: the batch is attached.
 * - `later`: the member is still fetching the batch.
 * - `missing`: the member does not have the batch, or the requester is not allowed to read it.
 */
export const batchReplySchema = z.enum(['sent', 'later', 'missing']);

/** A reply with its attachment. */
export type BatchReply =
  | { readonly status: 'sent'; readonly bytes: Uint8Array }
  | { readonly status: 'later' | 'missing' };

export const contentStateSchema = z.enum(['complete', 'restricted', 'missing']);

/**
 * Whether a member has all of a manifest's files. `restricted` means that it does, but the
 * requester (such as a coordinator that is not a target) may not read them.
 */
export type ContentState = z.output<typeof contentStateSchema>;

export const manifestLimitsSchema = z.object({
  maxEntries: z.int().positive(),
  maxBytes: z.int().positive(),
  hint: z.string().max(200).optional(),
});

const count = z.int().nonnegative();

export const changeCountsSchema = z.object({ added: count, changed: count, removed: count });

/** The result of a search for content. */
export interface HolderSearch {
  readonly holders: readonly string[];
  /** If no holder was found, the members that run the plugin and did not respond. */
  readonly unknown: readonly string[];
}

/** Explains a search that found no holder of a version. */
export function noHolderText({ unknown }: HolderSearch, version: string): string {
  if (unknown.length === 0) return `no live member has the content of ${version}: upload it again`;
  return `cannot find the content of ${version}, because ${unknownText(unknown)}: try again, or upload it again`;
}

export function unknownText(unknown: readonly string[]): string {
  return `${shortList(unknown, 3)} did not respond`;
}
