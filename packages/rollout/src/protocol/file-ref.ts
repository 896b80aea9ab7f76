import { createHash, type Hash } from 'node:crypto';
import { z } from '@tserf/agent/plugin';

/** Files travel in chunks of this size; the last one is shorter. The answer to a query may have 1 MiB, its header included. */
export const chunkBytes = 1_000_000;

/** The size of a SHA-256. */
const hashBytes = 32;

export const sha256Schema = z
  .string()
  .regex(/^[0-9a-f]{64}$/, 'must be a SHA-256 in hexadecimal digits');

/**
 * Identifies a file by its content. It is plain data of about 200 bytes as JSON, so that events, queries and files can contain it. Check
 * one that comes from another member with this schema.
 */
export const fileRefSchema = z.strictObject({
  /** The SHA-256 of the file, as `sha256sum` prints it. */
  sha256: sha256Schema,
  sizeBytes: z.int().nonnegative(),
  /**
   * The SHA-256 of the chunk list. For each chunk, the list has the SHA-256 of the file up to the end of this chunk (32 bytes). So one pass
   * over the bytes checks each chunk and the whole file.
   */
  listSha256: sha256Schema,
});

export type FileRef = Readonly<z.output<typeof fileRefSchema>>;

export const fileStateSchema = z.enum(['complete', 'restricted', 'missing']);

/** Whether a member has a file. `restricted`: it does, but the asker may not read it. A coordinator need not be a target. */
export type FileState = z.output<typeof fileStateSchema>;

/** The index of the chunk list, which is fetched before the first chunk. */
export const listIndex = -1;

export const chunkRequestSchema = z.strictObject({
  sha256: sha256Schema,
  /** Node.js would read from the beginning of a file at an offset above 2^53. */
  index: z.int32().min(listIndex),
  /** The exact size of the chunk. */
  bytes: z.int().positive().max(chunkBytes),
});

export type ChunkRequest = z.output<typeof chunkRequestSchema>;

/** `sent`: the chunk is attached. `later`: the member is still fetching the file. `missing`: it lacks the file, or the asker may not read it. */
export const chunkReplySchema = z.enum(['sent', 'later', 'missing']);

/** A reply with its attachment. */
export type Chunk =
  | { readonly status: 'sent'; readonly bytes: Uint8Array }
  | { readonly status: 'later' | 'missing' };

/** Whether `list` is the chunk list of this file. */
export function isListOf({ listSha256, sizeBytes }: FileRef, list: Uint8Array): boolean {
  const count = Math.ceil(sizeBytes / chunkBytes);
  return list.length === count * hashBytes && sha256Of(list) === listSha256;
}

/** The entry of the chunk list for the bytes that `hash` has got so far. */
export function listEntry(hash: Hash): Buffer {
  return hash.copy().digest();
}

/** Whether `hash` has got the file up to the end of the chunk with this index. */
export function isListed(list: Uint8Array, index: number, hash: Hash): boolean {
  return listEntry(hash).equals(list.subarray(index * hashBytes, (index + 1) * hashBytes));
}

/** In hexadecimal digits. */
export function sha256Of(content: string | Uint8Array): string {
  return createHash('sha256').update(content).digest('hex');
}
