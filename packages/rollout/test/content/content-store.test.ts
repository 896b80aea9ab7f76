import { randomBytes } from 'node:crypto';
import type { runJob } from '@tserf/agent/plugin';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { ContentStore } from '../../src/content/content-store.js';
import type { FileSet } from '../../src/source/file-set.js';
import { FakeNetwork, signal } from './fake-network.js';
import { batchBytes, fileSet, flipByte, limits, packsIn, runInline, upload } from './test-store.js';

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

test('files are retained until their spec arrives, and then for as long as they may be needed', async () => {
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
  await store.keepUpload(waiting.manifest);
  vi.advanceTimersByTime(400_000);
  await upload(store, randomFiles());

  expect(await has(abandoned)).toBe(false);
  expect(await has(waiting)).toBe(true);
});

test('retains an old version’s files for a queued command that rolls them out again', async () => {
  const files = randomFiles();
  needed = () => [files.manifest];
  await upload(store, files);
  await store.prune();

  await store.keepUpload(files.manifest);
  needed = () => [];
  await store.prune();

  expect(await has(files)).toBe(true);
});

test('rejects a batch that does not match its manifest, and discards the upload', async () => {
  const files = randomFiles();
  const { manifest } = files;
  for (const batch of [[0], [1]])
    await store.receive({ manifest, batch }, batchBytes(files, batch));

  const wrong = store.receive({ manifest, batch: [2] }, batchBytes(randomFiles(), [2]));

  await expect(wrong).rejects.toMatchObject({ code: 'DAMAGED' });
  expect(packs()).toEqual([]);
});

test('rejects and discards files above the limit before their content is sent', async () => {
  const files = fileSet({ large: Buffer.alloc(limits.maxBytes + 1) });

  await expect(upload(store, files)).rejects.toThrow('large exceeds the limit of 16 MiB');
  expect(packs()).toEqual([]);
});

test('the number of uploads is bounded, even if a client never asks what is missing', async () => {
  for (let count = 0; count < 25; count += 1) {
    const files = randomFiles();
    await store.receive({ manifest: files.manifest, batch: [0] }, batchBytes(files, [0]));
  }

  expect(packs()).toHaveLength(20);
});

test('a command re-sends a chunk whose stored copy is corrupt', async () => {
  const files = randomFiles();
  await upload(store, files);
  flipByte(packs()[0] as string);

  expect(await upload(store, files)).toBe(1);
});

test('garbage collection keeps an upload in progress', async () => {
  const files = randomFiles();
  const { manifest } = files;

  for (const batch of [[0], [1], [2]]) {
    await store.receive({ manifest, batch }, batchBytes(files, batch));
    await store.prune();
  }

  expect(await has(files)).toBe(true);
});

test('garbage collection keeps a fetch in progress', async () => {
  const web = await network.start('web');
  const files = randomFiles();
  await upload(web, files);
  network.answer('web', async (request, from) => {
    // Trigger a garbage collection in the middle of the fetch. The first one after startup is never
    // skipped.
    if (request.batch.includes(2)) await store.prune();
    return web.transfer.read(request, from);
  });

  await store.files(files.manifest).fetch({ from: ['web'], signal });

  expect(network.asked.flatMap(({ batch }) => batch)).toEqual([0, 1, 2]);
});

test('garbage collection keeps files that came into use while it was computing references', async () => {
  const files = randomFiles();
  await upload(await network.start('web'), files);
  needed = async () => {
    needed = () => [files.manifest];
    await store.files(files.manifest).fetch({ from: ['web'], signal });
    return [];
  };

  await store.prune();

  expect(await has(files)).toBe(true);
});

test('garbage collection never overlaps another job, and is retried if it had to yield', async () => {
  const running: string[] = [];
  const overlaps: string[][] = [];
  let whileRunning: (name: string) => unknown = () => {};
  const run: typeof runJob = async (module, name, ...rest): Promise<never> => {
    running.push(name);
    if (running.length > 1) overlaps.push([...running]);
    await new Promise(setImmediate);
    await whileRunning(name);
    return runInline(module, name, ...rest).finally(() => running.pop()) as never;
  };
  const files = randomFiles();
  await upload(store, files);
  store = await network.start('ops', { run });
  const summary = () => store.files(files.manifest).summary();
  const late = new Promise((resolve) => {
    whileRunning = (name) => (name === 'summarize' ? store.prune() : resolve(summary()));
  });

  await summary();

  await expect(late).rejects.toMatchObject({ code: 'DAMAGED' });
  expect(overlaps).toEqual([]);
});
