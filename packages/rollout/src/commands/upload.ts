import { promisify } from 'node:util';
import { brotliCompress } from 'node:zlib';
import { freeBytes } from '@tserf/agent/experimental';
import { CommandError, type RpcClient } from '@tserf/command';
import { showBytes, showCount } from '@tserf/command/experimental';
import type { ProgressBar } from '@tserf/command/terminal';
import pLimit from 'p-limit';
import { type Batch, brotliOptions, chunksIn } from '../manifest/batches.js';
import type { ChangeCounts } from '../manifest/changes.js';
import type { RolloutKind } from '../protocol/kind.js';
import type { FileSet } from '../source/file-set.js';

/** Maximum number of batches being read, compressed or sent concurrently. */
const parallelBatches = 4;

/**
 * How many times the agent may request the same chunk. It may occasionally lose a chunk to disk
 * corruption, but an agent that exceeds this limit is broken or malicious.
 */
const repeatsLimit = 3;

const compress = promisify(brotliCompress);

/**
 * Uploads the chunks that the agent lacks, starting with those of the manifest. Resolves to the
 * number of bytes sent.
 */
export async function upload(
  client: RpcClient,
  { protocol: { requests } }: RolloutKind,
  files: FileSet,
  progress: ProgressBar,
): Promise<number> {
  const { manifest } = files;
  const limit = pLimit(parallelBatches);
  const timesSent = new Uint8Array(files.chunks.length);
  let sentBytes = 0;
  let totalBatches: number | undefined;
  let sentBatches = 0;

  async function send(batch: Batch): Promise<void> {
    const chunks = chunksIn(batch, files.chunks);
    for (const index of batch) timesSent[index] = (timesSent[index] ?? 0) + 1;
    if (chunks === undefined || batch.some((index) => (timesSent[index] ?? 0) > repeatsLimit))
      throw new CommandError('the agent keeps losing uploaded data');
    const content = Buffer.concat(chunks.map(({ sha256 }) => files.read(sha256)));
    const bytes = await compress(content, brotliOptions);
    freeBytes(content);
    sentBytes += bytes.length;
    await client.call(requests.upload, { manifest, batch }, { bytes });
    if (totalBatches === undefined) return;
    sentBatches += 1;
    progress.show(`sending, ${showBytes(sentBytes)}`, sentBatches / totalBatches);
  }

  try {
    for (;;) {
      const { batches, remaining } = await client.call(requests.missing, { manifest });
      if (batches.length === 0) return sentBytes;
      totalBatches ??= remaining;
      await Promise.all(batches.map((batch) => limit(send, batch)));
    }
  } finally {
    limit.clearQueue();
    progress.clear();
  }
}

/**
 * Returns a summary such as `3 of 14,933 files changed, 12 kB sent`.
 *
 * @param changes The changes since the newest version. Undefined if there is none, or the agent
 *   does not have it.
 */
export function uploadSummary(
  { contents: { fileCount } }: FileSet,
  changes: ChangeCounts | undefined,
  sentBytes: number,
): string {
  const files = `${showCount(fileCount)} ${fileCount === 1 ? 'file' : 'files'}`;
  const sent = `${showBytes(sentBytes)} sent`;
  if (changes === undefined) return `${files}, ${sent}`;
  const removed = changes.removed > 0 ? `, ${showCount(changes.removed)} removed` : '';
  const count = changes.added + changes.changed;
  if (count === 0) return `No files changed${removed}, ${sent}`;
  const share = count === fileCount ? files : `${showCount(count)} of ${files}`;
  return `${share} changed${removed}, ${sent}`;
}
