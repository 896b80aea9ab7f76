import { randomBytes } from 'node:crypto';
import { statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test, vi } from 'vitest';
import type { Batch } from '../../src/manifest/batches.js';
import { chunkBytes, sha256Of } from '../../src/manifest/manifest.js';
import { chunkOf, encodeManifest } from '../../src/manifest/pages.js';
import * as jobs from '../../src/store/jobs.js';
import { compress, decompress } from '../../src/store/pack.js';
import {
  batchBytes,
  copyOfStore,
  fileSet,
  fillStore,
  flipByte,
  limits,
  packsIn,
  tempDir,
} from '../content/test-store.js';
import { file } from '../manifest/entries.js';

// Don't use `{ spy: true }`, which would also replace the methods of the real streams in every
// later test file that this worker runs.
vi.mock('node:fs', async (original) => {
  const fs = await original<typeof import('node:fs')>();
  return { ...fs, writeFileSync: vi.fn(fs.writeFileSync) };
});

let storeDir: string;
beforeEach(() => {
  storeDir = tempDir();
});

const inputFor = ({ manifest }: { manifest: string }) => ({ storeDir, limits, manifest });
const missing = (files: { manifest: string }) =>
  jobs.findMissing({ ...inputFor(files), withFiles: true, scrubs: true }).batches;
const storedBytes = () => packsIn(storeDir).reduce((sum, path) => sum + statSync(path).size, 0);

/** Forges a manifest that no command would create, without its file contents. */
function forged(entries: readonly object[]) {
  const { root, pages } = encodeManifest(entries as never);
  const own = [root, ...pages];
  const read = (hash: string) => own.find((bytes) => sha256Of(bytes) === hash) as Buffer;
  return { manifest: sha256Of(root), chunks: own.map(chunkOf), read };
}

test.each<[string, Batch, Uint8Array]>([
  ['other content', [2], compress(Buffer.from('ONE'))],
  ['too little', [2, 3], compress(Buffer.from('one'))],
  ['too much', [2], compress(Buffer.from('onetwo'))],
  ['its chunks in another order', [3, 2], compress(Buffer.from('onetwo'))],
  ['an index beyond the list', [2, 4], compress(Buffer.from('one'))],
  ['a truncated body', [2], compress(Buffer.from('one')).subarray(0, -1)],
  ['another root', [0], compress(Buffer.from('{"pages":[]}'))],
  ['an empty root', [0], Buffer.alloc(0)],
])('a batch with %s is not stored', (_, batch, bytes) => {
  const files = fileSet({ a: 'one', b: 'two' });
  for (const own of [[0], [1]])
    jobs.writeBatch({ ...inputFor(files), batch: own, bytes: batchBytes(files, own) });

  expect(jobs.writeBatch({ ...inputFor(files), batch, bytes })).toBe(false);
  expect(packsIn(storeDir)).toHaveLength(2);
});

test('a body that expands to more than a chunk is refused, even if it has the right hash', () => {
  const bomb = Buffer.alloc(chunkBytes + 1);
  const input = inputFor({ manifest: sha256Of(bomb) });

  expect(jobs.writeBatch({ ...input, batch: [0], bytes: compress(bomb) })).toBe(false);
});

test('sends any batch of a manifest, unless it is too large or out of range', () => {
  const files = fileSet({ a: 'one', b: 'two', c: Buffer.alloc(chunkBytes) });
  fillStore(storeDir, files);
  const read = (batch: Batch) => jobs.readBatch({ ...inputFor(files), batch });

  expect(`${decompress(read([3, 2]) as Uint8Array)}`).toBe('twoone');
  expect(read([4, 4])).toBeUndefined();
  expect(read([5])).toBeUndefined();
});

test('a manifest cannot bypass the limits by understating the size of a stored chunk', () => {
  const text = 'x'.repeat(10_000);
  fillStore(storeDir, fileSet({ a: text }));
  const lie = forged([{ ...file('a', text), size: 1 }]);
  fillStore(storeDir, lie);
  const install = { dir: tempDir(), from: 0, modifiedMs: 0, previous: undefined };

  expect(() => jobs.installSlice({ ...inputFor(lie), ...install })).toThrow('cannot write a');
  expect(() => jobs.readEntries(inputFor(lie))).toThrow('size');
  expect(jobs.readBatch({ ...inputFor(lie), batch: [2, 2] })).toBeUndefined();
});

test('a node validates a manifest itself, and can collect garbage despite an invalid one', () => {
  const escaping = forged([file('../a')]);
  const files = fileSet({ a: 'one' });
  fillStore(storeDir, files);

  expect(() => fillStore(storeDir, escaping)).toThrow('../a is a path outside the directory');

  jobs.collectGarbage({ storeDir, keep: [escaping.manifest, files.manifest, '0'.repeat(64)] });
  expect(missing(files)).toEqual([]);
});

test('a manifest that was valid is refused after the limits were lowered', () => {
  const files = fileSet({ a: 'one', b: 'two' });
  fillStore(storeDir, files);

  const lowered = { ...inputFor(files), limits: { ...limits, maxEntries: 1 } };

  expect(() => jobs.summarize(lowered)).toThrow('b exceeds the limit');
});

test('a manifest in another plugin’s store does not count', () => {
  const files = fileSet({ a: 'one' });
  fillStore(tempDir(), files);

  expect(() => jobs.summarize(inputFor(files))).toThrow(
    expect.objectContaining({ code: 'DAMAGED' }),
  );
});

test.each<[string, (path: string) => void]>([
  ['its count', (path) => flipByte(path, 0)],
  ['a hash', (path) => flipByte(path, 4)],
  ['a size', (path) => flipByte(path, 39)],
  ['its body', (path) => flipByte(path)],
  ['its end', (path) => truncateSync(path, 1_000)],
  ['everything', (path) => truncateSync(path)],
])('after a restart, a pack with damage to %s is detected and replaced', (_, damage) => {
  const files = fileSet({ a: randomBytes(5_000) });
  fillStore(storeDir, files);
  damage(packsIn(storeDir)[0] as string);
  storeDir = copyOfStore(storeDir);

  expect(missing(files)).toEqual([[2]]);

  fillStore(storeDir, files);
  expect(jobs.readEntries(inputFor(files))[0]?.bytes).toHaveLength(5_000);
});

test('a full disk leaves no partial pack behind', () => {
  vi.mocked(writeFileSync).mockImplementationOnce((path) => {
    writeFileSync(path, 'part');
    throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
  });

  expect(() => fillStore(storeDir, fileSet({ a: 'one' }))).toThrow('no space left');
  expect(packsIn(storeDir)).toEqual([]);
});

test('garbage collection keeps shared chunks, compacts sparse packs, and deletes temporary files', () => {
  const shared = randomBytes(1_000);
  const old = fileSet({ large: randomBytes(100_000), shared });
  const kept = fileSet({ shared, small: 'new' });
  for (const files of [old, kept]) fillStore(storeDir, files);
  writeFileSync(join(storeDir, 'new-draft'), randomBytes(100_000));

  jobs.collectGarbage({ storeDir, keep: [kept.manifest] });

  expect(storedBytes()).toBeLessThan(5_000);
  storeDir = copyOfStore(storeDir);
  expect(missing(old)).toEqual([[0]]);
  expect(jobs.readEntries(inputFor(kept))[0]?.bytes).toEqual(shared);
});

test('garbage collection on a full disk frees what it can, and loses nothing', () => {
  const shared = randomBytes(1_000);
  const unused = fileSet({ other: randomBytes(100_000) });
  const kept = fileSet({ shared });
  for (const files of [unused, fileSet({ large: randomBytes(5_000), shared }), kept])
    fillStore(storeDir, files);
  vi.mocked(writeFileSync).mockImplementationOnce(() => {
    throw new Error('no space left on device');
  });

  expect(() => jobs.collectGarbage({ storeDir, keep: [kept.manifest] })).toThrow('no space');

  expect(storedBytes()).toBeLessThan(10_000);
  expect(missing(kept)).toEqual([]);
});
