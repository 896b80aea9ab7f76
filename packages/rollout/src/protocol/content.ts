// See docs/internals/protocol/content.md, "Transfer".

import { z } from '@tserf/agent/plugin';
import { batchChunksLimit } from '../manifest/batches.js';

/** A SHA-256 in hexadecimal digits. That of a manifest identifies a set of files; put it into a content schema as the field `manifest`. */
export const sha256Schema = z
  .string()
  .regex(/^[0-9a-f]{64}$/, 'must be a SHA-256 in hexadecimal digits');

export const batchSchema = z.array(z.int32().nonnegative()).min(1).max(batchChunksLimit).readonly();

export const batchRequestSchema = z.object({ manifest: sha256Schema, batch: batchSchema });

export type BatchRequest = Readonly<z.output<typeof batchRequestSchema>>;

/** `sent`: the batch is attached. `later`: the member is still fetching it. `missing`: it lacks it, or the asker may not read it. */
export const batchReplySchema = z.enum(['sent', 'later', 'missing']);

/** A reply with its attachment. */
export type BatchReply =
  | { readonly status: 'sent'; readonly bytes: Uint8Array }
  | { readonly status: 'later' | 'missing' };

export const contentStateSchema = z.enum(['complete', 'restricted', 'missing']);

/** Whether a member has all files of a manifest. `restricted`: it does, but the asker may not read them. A coordinator need not be a target. */
export type ContentState = z.output<typeof contentStateSchema>;

export const manifestLimitsSchema = z.object({
  maxEntries: z.int().positive(),
  maxBytes: z.int().positive(),
  hint: z.string().max(200).optional(),
});

const count = z.int().nonnegative();

export const changeCountsSchema = z.object({ added: count, changed: count, removed: count });
