import { randomBytes } from 'node:crypto';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { ContentStore } from '../../src/content/content-store.js';
import type { FileSet } from '../../src/source/file-set.js';
import { FakeNetwork } from './fake-network.js';
import { batchBytes, fileSet, limits, packsIn, upload } from './test-store.js';

let network: FakeNetwork;
let store: ContentStore;
let needed: () => string[] | Promise<string[]>;
beforeEach(async () => {
  network = new FakeNetwork();
  needed = () => [];
  store = await network.start('ops', { needed: async () => needed() });
});
afterEach(() => void vi.useRealTimers());

const randomFiles = () => fileSet({ file: randomBytes(5_000) });
const has = ({ manifest }: FileSet) => store.transfer.has(manifest);
const packs = () => packsIn(network.storeDir('ops'));

test('an upload can be read, and repeating it sends nothing', async () => {
  const files = fileSet({ 'a/b': 'text', empty: '' });

  await upload(store, files);

  const entries = await store.files(files.manifest).read();
  expect(entries.map(({ path, bytes }) => `${path}=${Buffer.from(bytes)}`)).toEqual([
    'a=',
    'a/b=text',
    'empty=',
  ]);
  expect(await upload(store, files)).toBe(0);
});

test('files stay until their spec is known, and then as long as they may be needed', async () => {
  const files = randomFiles();
  await upload(store, files);

  await store.prune();
  await store.prune();
  expect(await has(files)).toBe(true);

  needed = () => [files.manifest];
  await store.prune();
  needed = () => Promise.reject(new Error('dead disk'));
  await store.prune();
  expect(await has(files)).toBe(true);

  needed = () => [];
  await store.prune();
  expect(packs()).toEqual([]);
});

test('an abandoned upload is deleted when another one starts, unless its command is still waiting', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  const abandoned = randomFiles();
  const waiting = randomFiles();
  await upload(store, abandoned);
  await upload(store, waiting);
  expect(await has(abandoned)).toBe(true);

  vi.advanceTimersByTime(400_000);
  store.keepUpload(waiting.manifest);
  vi.advanceTimersByTime(400_000);
  await upload(store, randomFiles());

  expect(await has(abandoned)).toBe(false);
  expect(await has(waiting)).toBe(true);
});

test('rejects a batch that does not match its manifest, and keeps nothing of the upload', async () => {
  const files = randomFiles();
  const { manifest } = files;
  for (const batch of [[0], [1]])
    await store.receive({ manifest, batch }, batchBytes(files, batch));

  const wrong = store.receive({ manifest, batch: [2] }, batchBytes(randomFiles(), [2]));

  await expect(wrong).rejects.toThrow('does not match its manifest');
  expect(packs()).toEqual([]);
});

test('rejects files above the limit before their content is sent', async () => {
  const files = fileSet({ large: Buffer.alloc(limits.maxBytes + 1) });

  await expect(upload(store, files)).rejects.toThrow('large exceeds the limit of 16 MiB');
});
