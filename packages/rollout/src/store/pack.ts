// The file format of a pack. See docs/internals/protocol/content.md, "The store".

import { randomUUID } from 'node:crypto';
import {
  closeSync,
  openSync,
  readFileSync,
  readSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { brotliCompressSync, brotliDecompressSync, crc32 } from 'node:zlib';
import { batchChunksLimit, batchLimitBytes, brotliOptions } from '../manifest/batches.js';
import { type Chunk, chunkBytes, sha256Of } from '../manifest/manifest.js';

const hashBytes = 32;
const countBytes = 4;
const checksumBytes = 4;
const rowBytes = hashBytes + 4;

/**
 * A batch stored on disk. The file contains the chunk count, each chunk's hash and size, a
 * checksum, and the body as received.
 */
export interface Pack {
  /** The pack's file name. */
  readonly id: string;
  readonly chunks: readonly Chunk[];
}

/** Computes a pack's ID, which depends only on its chunks. */
export function packId(chunks: readonly Pick<Chunk, 'sha256'>[]): string {
  return sha256Of(chunks.map(({ sha256 }) => sha256).join(''));
}

/** Writes a pack and syncs its content. The caller syncs the directory. */
export function writePack(dir: string, chunks: readonly Chunk[], body: Uint8Array): Pack {
  const header = Buffer.alloc(headerBytes(chunks.length));
  let at = header.writeUInt32BE(chunks.length);
  for (const { sha256, size } of chunks) {
    at += header.write(sha256, at, 'hex');
    at = header.writeUInt32BE(size, at);
  }
  header.writeUInt32BE(checksumOf(chunks, body), at);
  const id = packId(chunks);
  const draft = join(dir, `new-${randomUUID()}`);
  try {
    writeFileSync(draft, header, { mode: 0o600 });
    writeFileSync(draft, body, { flag: 'a', flush: true });
    renameSync(draft, join(dir, id));
  } catch (error) {
    rmSync(draft, { force: true });
    throw error;
  }
  return { id, chunks };
}

/** Reads a pack's chunk list. Returns undefined if it is corrupt. */
export function readPack(dir: string, id: string): Pack | undefined {
  const header = Buffer.allocUnsafe(headerBytes(batchChunksLimit));
  const file = openSync(join(dir, id), 'r');
  try {
    const length = readSync(file, header);
    const count = length < countBytes ? 0 : header.readUInt32BE();
    if (length < headerBytes(count)) return undefined;
    const chunks = Array.from({ length: count }, (_, index) => {
      const at = countBytes + index * rowBytes;
      return {
        sha256: header.toString('hex', at, at + hashBytes),
        size: header.readUInt32BE(at + hashBytes),
      };
    });
    return packId(chunks) === id ? { id, chunks } : undefined;
  } finally {
    closeSync(file);
  }
}

/** Reads a pack's compressed body. Returns undefined if it is corrupt. */
export function readBody(dir: string, { id, chunks }: Pack): Buffer | undefined {
  const bytes = readFileSync(join(dir, id));
  const start = headerBytes(chunks.length);
  if (bytes.length < start) return undefined;
  const body = bytes.subarray(start);
  return bytes.readUInt32BE(start - checksumBytes) === checksumOf(chunks, body) ? body : undefined;
}

export function compress(content: Uint8Array): Buffer {
  return brotliCompressSync(content, brotliOptions);
}

/**
 * Decompresses an untrusted body. Returns undefined if it is invalid or expands beyond the maximum
 * batch size.
 */
export function decompress(body: Uint8Array): Buffer | undefined {
  if (body.length > batchLimitBytes) return undefined;
  try {
    return brotliDecompressSync(body, { chunkSize: batchLimitBytes, maxOutputLength: chunkBytes });
  } catch {
    return undefined;
  }
}

/**
 * Splits decompressed content into chunks, keyed by hash. Returns undefined unless it consists of
 * exactly these chunks.
 */
export function splitChunks(
  content: Buffer,
  chunks: readonly Chunk[],
): ReadonlyMap<string, Buffer> | undefined {
  const parts = new Map<string, Buffer>();
  let at = 0;
  for (const { sha256, size } of chunks) {
    const part = content.subarray(at, at + size);
    if (sha256Of(part) !== sha256) return undefined;
    parts.set(sha256, part);
    at += size;
  }
  return at === content.length ? parts : undefined;
}

/**
 * Computes the checksum, which covers the parts of a pack that its ID does not. It only has to
 * detect damage, because each chunk's SHA-256 is verified before the chunk is used.
 */
function checksumOf(chunks: readonly Chunk[], body: Uint8Array): number {
  return crc32(body, crc32(chunks.map(({ size }) => size).join()));
}

function headerBytes(count: number): number {
  return countBytes + count * rowBytes + checksumBytes;
}
