// @module-tag ci
import { randomBytes } from 'node:crypto';
import type { runJob } from '@tserf/agent/plugin';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import type { ContentStore } from '../../src/content/content-store.js';
import { chunkBytes } from '../../src/manifest/manifest.js';
import type { FetchOptions } from '../../src/resource/files.js';
import { ContentUnavailableError } from '../../src/resource/resource.js';
import { compress } from '../../src/store/pack.js';
import { FakeNetwork, signal } from './fake-network.js';
import { fileSet, flipByte, packsIn, runInline, upload } from './test-store.js';

let network: FakeNetwork;
beforeEach(() => {
  network = new FakeNetwork();
});

/** Uploads one file, and resolves to its manifest. */
async function add(store: ContentStore, content: Uint8Array): Promise<string> {
  const files = fileSet({ file: content });
  await upload(store, files);
  return files.manifest;
}

/** Fetches a manifest's files, and resolves to the content of the first one. */
async function fetch(store: ContentStore, manifest: string, options: Partial<FetchOptions> = {}) {
  const files = store.files(manifest);
  await files.fetch({ from: ['web'], signal, ...options });
  const [entry] = await files.read();
  return Buffer.from(entry?.bytes ?? []);
}

test.each([0, 1, chunkBytes, 2 * chunkBytes + 5])('fetches a file of %i bytes', async (size) => {
  const content = randomBytes(size);
  const manifest = await add(await network.start('web'), content);

  const fetched = await fetch(await network.start('db'), manifest);

  expect(fetched.equals(content)).toBe(true);
});

test('a second version transfers only the root, one page and the changed file', async () => {
  const web = await network.start('web');
  const db = await network.start('db');
  const texts = Object.fromEntries(Array.from({ length: 500 }, (_, at) => [`f${at}`, `${at}`]));
  const first = fileSet(texts);
  const second = fileSet({ ...texts, f250: 'changed' });
  await upload(web, first);
  await fetch(db, first.manifest);
  network.asked.length = 0;

  expect(await upload(web, second)).toBe(3);
  await fetch(db, second.manifest);

  expect(network.asked.flatMap(({ batch }) => batch)).toHaveLength(3);
});

test('the file list can be fetched without the contents', async () => {
  const manifest = await add(await network.start('web'), randomBytes(50_000));
  const db = await network.start('db');

  await db.files(manifest).fetch({ from: ['web'], signal, isListOnly: true });

  expect(await db.files(manifest).summary()).toMatchObject({ fileCount: 1, sizeBytes: 50_000 });
  expect(network.sentBytes('web')).toBeLessThan(1_000);
  expect(await db.transfer.has(manifest)).toBe(false);
});

test('a partial fetch does not keep the disk full', async () => {
  const manifest = await add(await network.start('web'), randomBytes(2 * chunkBytes));
  const full = Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
  const run: typeof runJob = (module, name, ...rest) =>
    name === 'writeBatch' && packsIn(network.storeDir('db')).length === 3
      ? Promise.reject(full)
      : runInline(module, name, ...rest);
  const db = await network.start('db', { run, needed: async () => [manifest] });

  await expect(fetch(db, manifest)).rejects.toThrow(network.storeDir('db'));

  expect(packsIn(network.storeDir('db'))).toEqual([]);
});

test('a member that has fetched the files serves them to others', async () => {
  const content = randomBytes(9);
  const manifest = await add(await network.start('web'), content);
  await fetch(await network.start('db'), manifest);
  network.kill('web');

  const fetched = await fetch(await network.start('cache'), manifest, { from: ['web', 'db'] });

  expect(fetched).toEqual(content);
});

test('members fetch large content from each other, and the origin sends it only twice', async () => {
  const sizeBytes = 2 * chunkBytes;
  const manifest = await add(await network.start('web'), randomBytes(sizeBytes));
  const names = Array.from({ length: 8 }, (_, index) => `db-${index}`);
  const others = await Promise.all(names.map((name) => network.start(name)));
  const from = ['web', ...names];

  await Promise.all(others.map((store) => store.files(manifest).fetch({ from, signal })));

  expect(network.sentBytes('web')).toBeLessThan(2.5 * sizeBytes);
});

test('to a member that may not read them, files look as if they do not exist', async () => {
  const web = await network.start('web', { mayRead: (_, { name }) => name !== 'evil' });
  for (const name of ['db', 'evil']) await network.start(name);
  const manifest = await add(web, randomBytes(1));
  const ask = (from: string, id: string) => web.transfer.read({ manifest: id, batch: [0] }, from);

  expect(await ask('db', manifest)).toMatchObject({ status: 'sent' });
  expect(await ask('evil', manifest)).toEqual(await ask('db', '0'.repeat(64)));
  expect(await ask('no-member', manifest)).toEqual({ status: 'missing' });
  expect(await web.transfer.stateFor(manifest, 'evil')).toBe('missing');
});

test('a coordinator that may not read files finds their holders, but cannot fetch them', async () => {
  const web = await network.start('web', { mayRead: () => false, isAnnounced: () => true });
  const balancer = await network.start('balancer');
  const manifest = await add(web, randomBytes(1));

  expect(await balancer.transfer.locate(manifest)).toMatchObject({ holders: ['web'] });
  await expect(fetch(balancer, manifest, { from: [] })).rejects.toThrow('no live member has');
});

test('finds files on any member, even if its first reply is lost', async () => {
  await Promise.all(Array.from({ length: 40 }, (_, index) => network.start(`db-${index}`)));
  const content = randomBytes(9);
  const manifest = await add(await network.start('balancer'), content);
  network.losesReply.add('balancer');

  expect(await fetch(await network.start('cache'), manifest, { from: [] })).toEqual(content);
});

test('a silent member is named and waited for, unless it does not run the plugin', async () => {
  const content = randomBytes(9);
  const manifest = await add(await network.start('web'), content);
  const db = await network.start('db');
  network.answer('serf', async () => undefined);
  network.silent.add('web');

  expect(await db.transfer.locate(manifest)).toEqual({ holders: [], unknown: ['web'] });

  const fetching = fetch(db, manifest, { from: [] });
  await vi.waitFor(() => expect(network.searches).toBeGreaterThanOrEqual(4), 10_000);
  network.silent.clear();
  expect(await fetching).toEqual(content);
});

test('a member whose threads are busy still reports that it has the files', async () => {
  let isBusy = false;
  const run: typeof runJob = (...args) => (isBusy ? new Promise(() => {}) : runInline(...args));
  const manifest = await add(await network.start('web', { run }), randomBytes(10));
  const db = await network.start('db');

  isBusy = true;

  expect(await db.transfer.locate(manifest)).toMatchObject({ holders: ['web'] });
});

test('a fetch without a source fails immediately if only dead members have the files', async () => {
  const manifest = await add(await network.start('web'), randomBytes(9));
  const db = await network.start('db');
  network.kill('web');

  expect(await db.transfer.locate(manifest)).toEqual({ holders: [], unknown: [] });
  await expect(fetch(db, manifest, { from: [] })).rejects.toThrow('no live member has the content');
});

test.for(['failed', 'silent'])(
  'a fetch waits for its source, which is %s while it restarts',
  async (state) => {
    const content = randomBytes(9);
    const manifest = await add(await network.start('web'), content);
    await network.start('web', { mayRead: () => false });
    if (state === 'failed') network.kill('web');
    else network.answer('web', async () => undefined);
    await network.start('cache');
    const db = await network.start('db');

    const fetching = fetch(db, manifest).catch((error) => error);
    await vi.waitUntil(() => network.searches > 0, 10_000);
    await network.start('web');

    expect(await fetching).toEqual(content);
  },
);

test('a fetch gives up on its source once a coordinator could no longer resume', async () => {
  const manifest = await add(await network.start('web'), randomBytes(9));
  const db = await network.start('db');
  network.kill('web');
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  await network.start('cache');

  const fetching = fetch(db, manifest).catch((error) => error);
  await vi.waitUntil(() => network.searches > 0, 10_000);
  vi.advanceTimersByTime(60_000);

  expect(await fetching).toBeInstanceOf(ContentUnavailableError);
});

test('corrupt copies neither hide an intact one nor delay the failure if there is none', async () => {
  const content = randomBytes(9);
  const manifest = await add(await network.start('web'), content);
  for (let index = 0; index < 12; index += 1) {
    await add(await network.start(`bad-${index}`), content);
    network.answer(`bad-${index}`, async () => ({ status: 'sent', bytes: randomBytes(9) }));
  }

  expect(await fetch(await network.start('db'), manifest, { from: ['bad-0'] })).toEqual(content);

  for (const name of ['web', 'db']) network.kill(name);
  await expect(fetch(await network.start('cache'), manifest, { from: [] })).rejects.toThrow(
    'no live member has an intact copy of the content (damaged on bad-',
  );
});

test('a member stops offering its copy once it finds that it is corrupt', async () => {
  const web = await network.start('web');
  const manifest = await add(web, randomBytes(5_000));
  flipByte(packsIn(network.storeDir('web'))[0] as string);

  expect(await web.transfer.read({ manifest, batch: [2] }, 'web')).toEqual({ status: 'missing' });
  expect(await web.transfer.stateFor(manifest, 'web')).toBe('missing');
});

test('tries the next member if one does not have the files', async () => {
  const content = randomBytes(1);
  const manifest = await add(await network.start('web'), content);
  await add(await network.start('db'), randomBytes(2));

  const fetched = await fetch(await network.start('cache'), manifest, { from: ['db', 'web'] });

  expect(fetched).toEqual(content);
  expect(network.asked.map(({ to }) => to)).not.toContain('cache');
});

test('concurrent fetches of a manifest share the work, and one of them can be aborted', async () => {
  const manifest = await add(await network.start('web'), randomBytes(2 * chunkBytes));
  const db = await network.start('db');
  const aborter = new AbortController();

  const gone = fetch(db, manifest, { signal: aborter.signal });
  const others = [1, 2].map(() => fetch(db, manifest));
  aborter.abort(new Error('changed my mind'));

  await expect(gone).rejects.toThrow('changed my mind');
  await Promise.all(others);
  expect(network.asked.flatMap(({ batch }) => batch)).toEqual([0, 1, 2, 3]);
});

test('an interrupted fetch resumes, even after a restart', async () => {
  const manifest = await add(await network.start('web'), randomBytes(4 * chunkBytes));
  const aborter = new AbortController();
  const onProgress = (fraction: number) => fraction >= 0.5 && aborter.abort();
  const interrupted = fetch(await network.start('db'), manifest, {
    signal: aborter.signal,
    onProgress,
  });
  await expect(interrupted).rejects.toThrow('aborted');

  network.asked.length = 0;
  await fetch(await network.start('db'), manifest);

  expect(network.asked.flatMap(({ batch }) => batch)).toEqual([4, 5]);
});

test('progress increases with each batch of files', async () => {
  const manifest = await add(await network.start('web'), randomBytes(2 * chunkBytes));
  const progress: number[] = [];

  await fetch(await network.start('db'), manifest, { onProgress: (each) => progress.push(each) });

  expect(progress).toEqual([0.5, 1]);
});

test.each([
  ['nothing', Buffer.alloc(0)],
  ['noise', randomBytes(96)],
  ['other content', compress(Buffer.alloc(chunkBytes))],
])('a source that sends %s instead of a file is not asked again', async (_, bytes) => {
  const web = await network.start('web');
  const content = Buffer.alloc(3 * chunkBytes, 'pattern');
  const manifest = await add(web, content);
  let lies = 0;
  network.answer('liar', async (request, from) => {
    if (request.batch.every((index) => index < 2)) return web.transfer.read(request, from);
    lies += 1;
    return { status: 'sent', bytes: Uint8Array.from(bytes) };
  });

  const fetched = await fetch(await network.start('db'), manifest, { from: ['liar', 'db'] });

  expect(fetched.equals(content)).toBe(true);
  // The liar was asked twice, because two requests are in flight at a time.
  expect(lies).toBe(2);
});

test('a corrupt copy is fetched again', async () => {
  const content = randomBytes(5_000);
  const manifest = await add(await network.start('web'), content);
  const db = await network.start('db');
  await fetch(db, manifest);
  flipByte(packsIn(network.storeDir('db'))[0] as string);
  network.asked.length = 0;

  expect(await fetch(db, manifest)).toEqual(content);
  expect(network.asked.flatMap(({ batch }) => batch)).toEqual([2]);
});

test('files that were fetched and deleted are fetched again', async () => {
  const content = randomBytes(9);
  const manifest = await add(await network.start('web'), content);
  const db = await network.start('db');
  await fetch(db, manifest);
  await db.prune();
  expect(packsIn(network.storeDir('db'))).toEqual([]);

  expect(await fetch(db, manifest)).toEqual(content);
});

test('a long list of unresponsive sources does not stop a fetch from finding the files', async () => {
  const content = randomBytes(1);
  const manifest = await add(await network.start('web'), content);
  const from = Array.from({ length: 100 }, (_, index) => `silent-${index}`);
  for (const name of from) network.answer(name, async () => undefined);

  expect(await fetch(await network.start('db'), manifest, { from })).toEqual(content);

  expect(network.asked.filter(({ to }) => to.startsWith('silent'))).toHaveLength(1);
});
