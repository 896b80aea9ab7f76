import {
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { runJob } from '@tserf/agent/plugin';
import { onTestFinished } from 'vitest';
import type { ContentStore } from '../../src/content/content-store.js';
import { type Batch, chunksIn } from '../../src/manifest/batches.js';
import type { ManifestLimits } from '../../src/manifest/manifest.js';
import { FileSet } from '../../src/source/file-set.js';
import * as jobs from '../../src/store/jobs.js';
import { compress } from '../../src/store/pack.js';

type Sendable = Pick<FileSet, 'manifest' | 'chunks' | 'read'>;

export const limits: ManifestLimits = { maxEntries: 5_000, maxBytes: 16 * 1_024 ** 2 };

/** Creates a directory that is deleted after the test. */
export function tempDir(): string {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-content-'));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

/**
 * Runs a store job in this thread, but like a job thread would: asynchronously, and on a copy of
 * its input.
 */
export const runInline = (async (_module: URL, name: string, input: unknown) => {
  const copy = structuredClone(input);
  await new Promise(setImmediate);
  return structuredClone(Reflect.get(jobs, name)(copy));
}) as typeof runJob;

export function fileSet(files: Readonly<Record<string, string | Uint8Array>>): FileSet {
  const bytes = Object.entries(files).map(([path, text]) => [path, Buffer.from(text)] as const);
  return FileSet.of(new Map(bytes), { maxEntries: 100_000, maxBytes: 2 ** 30 });
}

/** Encodes a batch the way a command does. */
export function batchBytes(files: Sendable, batch: Batch): Buffer {
  const chunks = chunksIn(batch, files.chunks) ?? [];
  return compress(Buffer.concat(chunks.map(({ sha256 }) => files.read(sha256))));
}

/** Uploads what the store lacks, as a command does. Resolves to the number of chunks sent. */
export async function upload(store: ContentStore, files: Sendable): Promise<number> {
  const { manifest } = files;
  let sent = 0;
  for (;;) {
    const { batches } = await store.missing(manifest);
    if (batches.length === 0) return sent;
    for (const batch of batches) await store.receive({ manifest, batch }, batchBytes(files, batch));
    sent += batches.flat().length;
  }
}

/** Like `upload`, without a `ContentStore`. */
export function fillStore(storeDir: string, files: Sendable): void {
  const input = { storeDir, limits, manifest: files.manifest };
  for (;;) {
    const { batches } = jobs.findMissing({ ...input, withFiles: true, scrubs: false });
    if (batches.length === 0) return;
    for (const batch of batches)
      if (!jobs.writeBatch({ ...input, batch, bytes: batchBytes(files, batch) }))
        throw new Error(`the batch ${batch} was refused`);
  }
}

/** Copies a store. This simulates a restart, because this thread has no index for the copy. */
export function copyOfStore(storeDir: string): string {
  const copy = tempDir();
  cpSync(storeDir, copy, { recursive: true });
  return copy;
}

/** Returns the paths of the files in a store, largest first. */
export function packsIn(dir: string): string[] {
  const paths = readdirSync(dir).map((name) => join(dir, name));
  return paths.sort((one, other) => statSync(other).size - statSync(one).size);
}

/** Flips one byte of a file. A negative position counts from the end. */
export function flipByte(path: string, position = -1): void {
  const bytes = readFileSync(path);
  const at = position < 0 ? bytes.length + position : position;
  bytes.writeUInt8(bytes.readUInt8(at) ^ 0xff, at);
  writeFileSync(path, bytes);
}
