import * as fs from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import type { ContentStore } from '../../src/content/content-store.js';
import { FakeNetwork, signal } from './fake-network.js';
import { fileSet, tempDir, upload } from './test-store.js';

let store: ContentStore;
beforeEach(async () => {
  store = await new FakeNetwork().start('web');
});

const options = { modifiedMs: 1, signal };

async function add(texts: Parameters<typeof fileSet>[0]) {
  const files = fileSet(texts);
  await upload(store, files);
  return store.files(files.manifest);
}

test('other users cannot enter a directory before all its files are verified', async () => {
  const dir = join(tempDir(), 'new');
  const files = await add({ file: 'text' });
  const modes: number[] = [];
  const onProgress = () => void modes.push(fs.statSync(dir).mode & 0o777);

  await files.install(dir, { ...options, onProgress });
  onProgress();

  expect([...new Set(modes)]).toEqual([0o700, 0o755]);
});

test.for([
  ['content', (path: string) => fs.writeFileSync(path, 'changed')],
  ['mode', (path: string) => fs.chmodSync(path, 0o600)],
] as const)('a repair of the %s does not follow a newly added link', async ([, damage]) => {
  const root = tempDir();
  const dir = join(root, 'release');
  const files = await add({ 'cache/keyring': 'text' });
  await files.install(dir, options);
  damage(join(dir, 'cache/keyring'));
  const differences = await files.verify(dir, signal);
  const secret = join(root, 'keyring');
  fs.writeFileSync(secret, 'secret', { mode: 0o600 });
  fs.rmSync(join(dir, 'cache'), { recursive: true });
  fs.symlinkSync(root, join(dir, 'cache'));

  const repaired = files.repair(dir, differences, { ...options, asideDir: join(root, 'aside') });

  await expect(repaired).rejects.toMatchObject({ code: 'CONFLICT' });
  expect(fs.readFileSync(secret, 'utf8')).toBe('secret');
  expect(fs.statSync(secret).mode & 0o777).toBe(0o600);
});
