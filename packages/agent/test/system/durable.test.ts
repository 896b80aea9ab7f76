import { mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { replaceFile, syncDir, syncDirSync } from '@tserf/core/internal';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { createPublicDir, syncTree } from '../../src/system/durable.js';

vi.mock('node:fs/promises', async (original) => {
  const fs = await original<typeof import('node:fs/promises')>();
  return { ...fs, open: vi.fn(fs.open) };
});

const { signal } = new AbortController();

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-durable-'));
  vi.mocked(open).mockClear();
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(dir, { recursive: true });
});

/** Returns the synced paths. Files are only ever opened in order to be synced. */
const synced = () => vi.mocked(open).mock.calls.map(([path]) => path);

test('only new directories get mode 755, whatever the umask, and their names are synced', async () => {
  const inner = join(dir, 'a/b');
  const umask = process.umask(0o077);

  const created = await createPublicDir(inner).finally(() => process.umask(umask));

  expect(created).toEqual([join(dir, 'a'), inner]);
  const modes = [dir, ...created].map((path) => statSync(path).mode & 0o777);
  expect(modes).toEqual([0o700, 0o755, 0o755]);
  expect(new Set(synced())).toEqual(new Set([dir, ...created]));
  expect(await createPublicDir(inner)).toEqual([]);
});

test('replacing a file fails if the disk cannot flush its directory', async () => {
  const fs = await vi.importActual<typeof import('node:fs/promises')>('node:fs/promises');
  const failure = Object.assign(new Error('i/o error'), { code: 'EIO' });
  vi.mocked(open).mockImplementationOnce(fs.open).mockRejectedValueOnce(failure);

  await expect(replaceFile(join(dir, 'file'), '', 0o600)).rejects.toBe(failure);
});

test('a directory that cannot be synced is not an error, but a missing one is', async () => {
  vi.mocked(open).mockRejectedValueOnce(Object.assign(new Error('no'), { code: 'EINVAL' }));

  await expect(syncDir(dir)).resolves.toBeUndefined();
  await expect(syncDir(join(dir, 'none'))).rejects.toThrow('ENOENT');
  expect(() => syncDirSync(join(dir, 'none'))).toThrow('ENOENT');
});

describe.runIf(process.platform === 'linux')('syncing a tree', () => {
  function fakeSync(script: string): void {
    writeFileSync(join(dir, 'sync'), `#!/bin/sh\n${script}`, { mode: 0o755 });
    vi.stubEnv('PATH', dir);
  }

  test('syncs each file and directory if `sync` lacks -f, without following links', async () => {
    fakeSync('echo "invalid option" >&2; exit 1');
    const tree = join(dir, 'tree');
    mkdirSync(join(tree, 'sub'), { recursive: true });
    writeFileSync(join(tree, 'sub/file'), '');
    symlinkSync('..', join(tree, 'up'));

    await syncTree(tree, signal);

    expect(synced()).toEqual([join(tree, 'sub/file'), join(tree, 'sub'), tree]);
  });

  test.each([
    ['a small tree on its own', 1, 2],
    ['the whole file system for a large tree', 1_000, 0],
  ])('syncs %s', async (_, entryCount, syncedPaths) => {
    fakeSync('exit 0');

    await syncTree(dir, signal, entryCount);

    expect(synced()).toHaveLength(syncedPaths);
  });

  test('fails if the disk has lost a write', async () => {
    fakeSync('echo "error syncing: Input/output error" >&2; exit 1');

    await expect(syncTree(dir, signal)).rejects.toThrow('Input/output error');
  });
});
