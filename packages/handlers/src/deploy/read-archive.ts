import { closeSync, openSync, readSync } from 'node:fs';
import { createGunzip } from 'node:zlib';
import { freeBytes } from '@tserf/agent/job';
import type { ReadEntry } from 'tar';
import { Parser } from 'tar/parse';

/** A multiple of tar's 512 bytes, so that the parser keeps no rest of a block, and the buffer can be used again. */
const blockBytes = 512 * 1_024;

/** Both functions refuse the archive by throwing. */
interface ArchiveListener {
  /** Also gets entries of unknown types. It must take the content without waiting: the bytes are overwritten afterwards. */
  onEntry(entry: ReadEntry): void;
  /** Called often, also within a long entry. */
  onProgress(): void;
}

/**
 * Reads a `.tar.gz` with little memory, however much it expands. The parser can expand it, too, but in pieces of 16 KiB, which is slower.
 *
 * @throws {Error} when the archive is damaged
 */
export async function readArchive(path: string, listener: ArchiveListener): Promise<void> {
  const parser = new Parser({ strict: true, brotli: false, zstd: false });
  let isFirst = true;
  let isOver = false;
  parser.on('entry', listener.onEntry).on('ignoredEntry', listener.onEntry);
  parser.on('error', ({ message }) => {
    throw damaged(message);
  });
  parser.on('eof', () => {
    isOver = true;
  });
  await expand(path, (block) => {
    listener.onProgress();
    // The parser would expand it once more, and keep all bytes behind the end in memory.
    if (isFirst && block[0] === 0x1f) throw damaged('it is compressed twice');
    if (!isOver) parser.write(block);
    isFirst = false;
  });
  parser.end();
}

/** Passes on the content of a gzip file in blocks. Only the last one is shorter. */
async function expand(path: string, take: (block: Buffer) => void): Promise<void> {
  const file = openSync(path, 'r');
  const input = Buffer.alloc(blockBytes);
  const block = Buffer.alloc(blockBytes);
  const gunzip = createGunzip({ chunkSize: blockBytes });
  let filled = 0;
  let output: ArrayBufferLike | undefined;
  const collect = (part: Buffer) => {
    // zlib fills one buffer after another.
    if (output !== undefined && output !== part.buffer) freeBytes(new Uint8Array(output));
    output = part.buffer;
    for (let at = 0; at < part.length; ) {
      const copied = part.copy(block, filled, at);
      at += copied;
      filled = (filled + copied) % blockBytes;
      if (filled === 0) take(block);
    }
  };
  const feed = async () => {
    while (!gunzip.destroyed) {
      const bytes = readSync(file, input);
      if (bytes === 0) return void gunzip.end();
      await new Promise((resolve) => gunzip.write(input.subarray(0, bytes), resolve));
    }
  };
  try {
    await new Promise((resolve, reject) => {
      gunzip.on('end', resolve).on('error', ({ message }) => reject(damaged(`zlib: ${message}`)));
      gunzip.on('data', (part) => {
        try {
          collect(part);
        } catch (error) {
          gunzip.pause();
          reject(error);
        }
      });
      feed().catch(reject);
    });
    take(block.subarray(0, filled));
  } finally {
    gunzip.destroy();
    closeSync(file);
  }
}

function damaged(reason: string): Error {
  return new Error(`the archive is damaged (${reason})`);
}
