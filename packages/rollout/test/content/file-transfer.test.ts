import { createHash, randomBytes } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { FileTransfer } from '../../src/content/file-transfer.js';
import { FakeNetwork } from './fake-network.js';

const megabyte = 1_000_000;
const { signal } = new AbortController();
// Every question to another member listens.
setMaxListeners(0, signal);

let dir: string;
let network: FakeNetwork;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'tserf-transfer-'));
  network = new FakeNetwork();
});
afterEach(() => rm(dir, { recursive: true }));

async function member(
  name: string,
  mayRead = (_: string) => true,
  isAnnounced = false,
): Promise<FileTransfer> {
  const files = await FileTransfer.open(network.host(name), {
    dir: join(dir, name),
    limitBytes: 16 * megabyte,
    mayRead: (_, member) => mayRead(member.name),
    isAnnounced: () => isAnnounced,
  });
  network.connect(name, files);
  return files;
}

test.each([0, 1, megabyte, 3 * megabyte + 5])('fetches a file of %i bytes', async (size) => {
  const web = await member('web');
  const db = await member('db');
  const content = randomBytes(size);

  const ref = await web.add([content.subarray(0, 7), content.subarray(7)]);
  const progress: number[] = [];
  const path = await db.fetch(ref, {
    from: ['web'],
    signal,
    onProgress: (bytes) => progress.push(bytes),
  });

  expect(ref.sha256).toBe(createHash('sha256').update(content).digest('hex'));
  expect(content.equals(await readFile(path))).toBe(true);
  expect(progress.at(-1)).toBe(size);
});

test('a part of a file does not keep the disk full', async () => {
  const web = await member('web');
  const db = await member('db');
  const ref = await web.add([randomBytes(3 * megabyte)]);
  const full = Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
  const onProgress = () => {
    throw full;
  };

  await expect(db.fetch(ref, { from: ['web'], signal, onProgress })).rejects.toThrow(full.message);

  expect(await readdir(join(dir, 'db'))).toEqual([]);
});

test('a member that got a file is a source for others', async () => {
  const web = await member('web');
  const db = await member('db');
  const cache = await member('cache');
  const ref = await web.add([randomBytes(2 * megabyte)]);
  await db.fetch(ref, { from: ['web'], signal });
  network.kill('web');

  const path = cache.fetch(ref, { from: ['web', 'db'], signal });

  await expect(path).resolves.toContain(ref.sha256);
});

test('members get a large file from each other, and its owner sends it twice', async () => {
  const web = await member('web');
  const ref = await web.add([randomBytes(5 * megabyte)]);
  const names = Array.from({ length: 24 }, (_, index) => `db-${index}`);
  const others = await Promise.all(names.map((name) => member(name)));

  await Promise.all(others.map((files) => files.fetch(ref, { from: ['web', ...names], signal })));

  expect(network.sentBytes('web')).toBeLessThan(2.5 * ref.sizeBytes);
});

test('a member that may not read a file learns as little as about a file that does not exist', async () => {
  const web = await member('web', (name) => name === 'db');
  for (const name of ['db', 'evil']) await member(name);
  const ref = await web.add([randomBytes(1)]);
  const ask = (from: string, sha256: string) => web.read({ sha256, index: 0, bytes: 1 }, from);

  expect(await ask('db', ref.sha256)).toHaveProperty('bytes.length', 1);
  expect(await ask('evil', ref.sha256)).toEqual(await ask('db', '0'.repeat(64)));
  expect(await web.stateFor(ref, 'evil')).toBe('missing');
});

test('a coordinator that may not read a file finds its holders, but cannot fetch it', async () => {
  const web = await member('web', (name) => name !== 'balancer', true);
  const balancer = await member('balancer');
  const ref = await web.add([randomBytes(1)]);

  expect(await balancer.locate(ref)).toEqual(['web']);
  await expect(balancer.fetch(ref, { from: [], signal })).rejects.toThrow('no live member has');
});

test('a file is found on any member, even if its first reply gets lost', async () => {
  const others = await Promise.all(Array.from({ length: 40 }, (_, index) => member(`db-${index}`)));
  const ref = await (await member('balancer')).add([randomBytes(9)]);
  network.losesReply.add('balancer');

  await expect(others[0]?.fetch(ref, { from: [], signal })).resolves.toContain(ref.sha256);
});

test('a fetch fails at once if only dead members have the file', async () => {
  const ref = await (await member('web')).add([randomBytes(9)]);
  const db = await member('db');
  network.kill('web');

  expect(await db.locate(ref)).toEqual([]);
  await expect(db.fetch(ref, { from: ['web'], signal })).rejects.toThrow(
    'no live member has the content',
  );
});

test('damaged copies neither hide an intact one, nor delay the failure without one', async () => {
  const content = randomBytes(9);
  for (let index = 0; index < 12; index += 1) {
    const { sha256 } = await (await member(`bad-${index}`)).add([content]);
    await writeFile(join(dir, `bad-${index}`, sha256), randomBytes(9));
  }
  const ref = await (await member('web')).add([content]);

  const path = await (await member('db')).fetch(ref, { from: ['bad-0'], signal });
  expect(await readFile(path)).toEqual(content);

  for (const name of ['web', 'db']) network.kill(name);
  await expect((await member('cache')).fetch(ref, { from: [], signal })).rejects.toThrow(
    'no live member has an intact copy of the content (damaged on bad-',
  );
});

test('asks the next member when one does not have the file', async () => {
  const web = await member('web');
  const db = await member('db');
  const cache = await member('cache');
  await db.add([randomBytes(1)]);
  const ref = await web.add([randomBytes(1)]);

  const path = cache.fetch(ref, { from: ['db', 'web'], signal });

  await expect(path).resolves.toContain(ref.sha256);
  expect(network.asked.every((text) => !text.startsWith('cache'))).toBe(true);
});

test('several fetches of one file share the work, and one of them can give up', async () => {
  const web = await member('web');
  const db = await member('db');
  const ref = await web.add([randomBytes(4 * megabyte)]);
  const aborter = new AbortController();

  const gone = db.fetch(ref, { from: ['web'], signal: aborter.signal });
  const others = [1, 2].map(() => db.fetch(ref, { from: ['web'], signal }));
  aborter.abort(new Error('changed my mind'));

  await expect(gone).rejects.toThrow('changed my mind');
  await Promise.all(others);
  expect(network.asked.filter((text) => /"index":\d/.test(text))).toHaveLength(4);
});

test('an interrupted fetch continues where it ended, also after a restart', async () => {
  const web = await member('web');
  const db = await member('db');
  const ref = await web.add([randomBytes(8 * megabyte)]);
  const aborter = new AbortController();
  const onProgress = (bytes: number) => bytes >= 4 * megabyte && aborter.abort();
  await expect(
    db.fetch(ref, { from: ['web'], signal: aborter.signal, onProgress }),
  ).rejects.toThrow();

  network.asked.length = 0;
  await (await member('db')).fetch(ref, { from: ['web'], signal });

  const chunks = network.asked.filter((text) => /"index":\d/.test(text)).length;
  expect(chunks).toBeGreaterThan(0);
  expect(chunks).toBeLessThanOrEqual(4);
});

test('a source that sends wrong bytes is left out', async () => {
  const web = await member('web');
  const db = await member('db');
  const ref = await web.add([randomBytes(3 * megabyte)]);
  let lies = 0;
  network.answer('liar', async (request, from) => {
    if (request.index < 0) return web.read(request, from);
    lies += 1;
    return { status: 'sent', bytes: randomBytes(megabyte) };
  });
  const nonsense = [0, 5, 3 * 32].map((size) => randomBytes(size));
  for (const [index, bytes] of nonsense.entries())
    network.answer(`nonsense-${index}`, async () => ({ status: 'sent', bytes }));

  const from = ['liar', ...nonsense.map((_, index) => `nonsense-${index}`), 'web'];
  const path = await db.fetch(ref, { from, signal });

  expect((await readFile(path)).length).toBe(3 * megabyte);
  expect(lies).toBeLessThanOrEqual(4);
});

test('a reference that lies about the file ends with an error, and leaves nothing behind', async () => {
  const web = await member('web');
  const db = await member('db');
  const ref = await web.add([randomBytes(100)]);
  const other = await web.add([randomBytes(100)]);
  await writeFile(
    join(dir, 'web', `${other.sha256}`),
    await readFile(join(dir, 'web', ref.sha256)),
  );
  await writeFile(
    join(dir, 'web', `${other.sha256}.list`),
    await readFile(join(dir, 'web', `${ref.sha256}.list`)),
  );

  const lie = { ...ref, sha256: other.sha256 };

  await expect(db.fetch(lie, { from: ['web'], signal })).rejects.toThrow('does not match');
  expect(await readdir(join(dir, 'db'))).toEqual([]);
  await expect(db.fetch({ ...ref, sha256: '../../x' }, { from: ['web'], signal })).rejects.toThrow(
    'SHA-256',
  );
});

test('a reference that lies about a file does not destroy a good copy', async () => {
  const web = await member('web');
  const ref = await web.add([randomBytes(100)]);

  for (const sizeBytes of [0, 50, 200]) {
    const path = await web.fetch({ ...ref, sizeBytes }, { from: [], signal });
    expect(await readFile(path)).toHaveLength(100);
  }
});

test('refuses files above the limit', async () => {
  const web = await member('web');

  await expect(web.add([randomBytes(16 * megabyte), randomBytes(1)])).rejects.toThrow('larger');
  expect(await readdir(join(dir, 'web'))).toEqual([]);
  const ref = await web.add([randomBytes(1)]);
  await expect(web.fetch({ ...ref, sizeBytes: 2 ** 40 }, { from: [], signal })).rejects.toThrow(
    'larger',
  );
});

test('a damaged copy is fetched again', async () => {
  const web = await member('web');
  const db = await member('db');
  const ref = await web.add([randomBytes(megabyte)]);
  const path = await db.fetch(ref, { from: ['web'], signal });
  await writeFile(path, 'damaged');

  await db.fetch(ref, { from: ['web'], signal });

  expect((await readFile(path)).length).toBe(megabyte);
});

test('a file that was added and deleted is fetched from others', async () => {
  const web = await member('web');
  const db = await member('db');
  const content = randomBytes(9);
  const ref = await web.add([content]);
  await db.add([content]);
  await db.keepOnly([]);
  await db.keepOnly([]);

  expect(await readFile(await db.fetch(ref, { from: ['web'], signal }))).toEqual(content);
});

test('a cleaning does not delete a file that is being added', async () => {
  const web = await member('web');
  for (let turns = 0; turns < 30; turns += 1) {
    const draft = web.begin();
    await draft.write(randomBytes(9));
    const kept = web.keep(draft);
    for (let turn = 0; turn < turns; turn += 1) await new Promise(setImmediate);
    await web.keepOnly([]);
    const { sha256 } = await kept;
    expect(await readdir(join(dir, 'web'))).toEqual([sha256, `${sha256}.list`]);
  }
});

test('deletes all files except those that are wanted or new', async () => {
  const web = await member('web');
  const kept = await web.add([randomBytes(9)]);
  const old = await web.add([randomBytes(9)]);

  await web.keepOnly([]);
  expect(await readdir(join(dir, 'web'))).toHaveLength(4);
  await web.keepOnly([kept.sha256]);

  expect(await readdir(join(dir, 'web'))).toEqual([kept.sha256, `${kept.sha256}.list`]);
  expect(old.sha256).not.toBe(kept.sha256);
});

test('a long list of silent sources does not keep a fetch from the member that has the file', async () => {
  const web = await member('web');
  const db = await member('db');
  const ref = await web.add([randomBytes(1)]);
  const from = Array.from({ length: 100 }, (_, index) => `silent-${index}`);
  for (const name of from) network.answer(name, async () => undefined);

  await expect(db.fetch(ref, { from, signal })).resolves.toContain(ref.sha256);

  expect(network.asked.filter((text) => text.startsWith('silent'))).toHaveLength(1);
});
