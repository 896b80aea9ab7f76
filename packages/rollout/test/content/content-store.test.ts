import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ContentStore } from '../../src/content/content-store.js';
import { FileTransfer } from '../../src/content/file-transfer.js';
import { sha256Of } from '../../src/protocol/file-ref.js';
import { FakeNetwork } from './fake-network.js';

const { signal } = new AbortController();
const content = Buffer.from('good'.repeat(100));

let dir: string;
let store: ContentStore;
let needed: () => string[];
beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-content-'));
  needed = () => [];
  const options = { dir, limitBytes: 1_000_000, mayRead: () => true, isAnnounced: () => true };
  store = new ContentStore({
    transfer: await FileTransfer.open(new FakeNetwork().host('ops'), options),
    checkStart(part) {
      if (part[0] !== content[0]) throw new Error('wrong format');
    },
    needed: async () => needed(),
  });
});
afterEach(() => rmSync(dir, { recursive: true }));

test('assembles an upload from its parts', async () => {
  await store.upload('id', 0, content.subarray(0, 101));
  await store.upload('id', 101, content.subarray(101));

  const file = await store.finishUpload('id');

  expect(file).toMatchObject({ sha256: sha256Of(content), sizeBytes: content.length });
  expect(readFileSync(await store.fetch(file, { from: [], signal }))).toEqual(content);
});

test('a file stays until its spec is known, and then as long as it may be needed', async () => {
  const { sha256 } = await store.add([content]);
  const isHere = () => existsSync(join(dir, sha256));

  await store.prune();
  await store.prune();
  expect(isHere()).toBe(true);

  needed = () => [sha256];
  await store.prune();
  needed = () => {
    throw new Error('dead disk');
  };
  await store.prune();
  expect(isHere()).toBe(true);

  needed = () => [];
  await store.prune();
  expect(isHere()).toBe(false);
});

test('an upload that was abandoned or restarted is deleted when another one starts', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  await store.upload('first', 0, content);
  await store.upload('next', 0, content);
  await store.upload('next', 0, content);
  expect(readdirSync(dir)).toHaveLength(2);

  vi.advanceTimersByTime(3_600_000);
  await store.upload('last', 0, content);
  vi.useRealTimers();

  expect(readdirSync(dir)).toHaveLength(1);
});

test('rejects an upload with a missing part', async () => {
  await store.upload('id', 0, content.subarray(0, 10));

  await expect(store.upload('id', 20, content.subarray(20))).rejects.toThrow(
    'a part of the upload is missing',
  );
  await expect(store.finishUpload('other')).rejects.toThrow('the agent has restarted');
});

test('rejects a file by its first part, and keeps nothing of it', async () => {
  await expect(store.upload('id', 0, Buffer.from('bad'))).rejects.toThrow('wrong format');
  await expect(store.add([Buffer.from('bad'), content])).rejects.toThrow('wrong format');

  expect(readdirSync(dir)).toEqual([]);
});
