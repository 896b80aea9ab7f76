// See docs/internals/protocol/content.md, "Transfer".

import { type BrotliOptions, constants } from 'node:zlib';
import { type Chunk, chunkBytes } from './manifest.js';

/** Maximum number of chunks in a batch. */
export const batchChunksLimit = 1_000;

/**
 * Maximum size of a compressed batch. Brotli adds only a few bytes to data that it cannot compress.
 */
export const batchLimitBytes = chunkBytes + 10_000;

/**
 * Chunks that are transferred together, as indexes into a manifest's chunk list (the root, then the
 * pages, then the file chunks).
 */
export type Batch = readonly number[];

/**
 * At this quality level, Brotli compresses source code better than gzip in less than half the time,
 * and it skips data that is already compressed.
 */
export const brotliOptions: BrotliOptions = {
  chunkSize: batchLimitBytes,
  params: { [constants.BROTLI_PARAM_QUALITY]: 3, [constants.BROTLI_PARAM_LGWIN]: 20 },
};

/**
 * Groups the missing chunks into batches of at most `chunkBytes`. Members that lack the same chunks
 * form the same batches, so a batch is usually compressed only once, by the CLI, and then forwarded
 * unchanged.
 */
export function batchesOf(chunks: readonly Chunk[], isMissing: (chunk: Chunk) => boolean): Batch[] {
  const batches: number[][] = [];
  let roomBytes = 0;
  for (const [index, chunk] of chunks.entries()) {
    if (!isMissing(chunk)) continue;
    const last = batches.at(-1);
    if (last !== undefined && chunk.size <= roomBytes && last.length < batchChunksLimit) {
      last.push(index);
      roomBytes -= chunk.size;
    } else {
      batches.push([index]);
      roomBytes = chunkBytes - chunk.size;
    }
  }
  return batches;
}

/**
 * Resolves an untrusted batch to its chunks. Returns undefined if an index is out of range or the
 * batch is too large.
 */
export function chunksIn(batch: Batch, chunks: readonly Chunk[]): Chunk[] | undefined {
  const found = batch.flatMap((index) => chunks[index] ?? []);
  const sizeBytes = found.reduce((sum, { size }) => sum + size, 0);
  return found.length === batch.length && sizeBytes <= chunkBytes ? found : undefined;
}
