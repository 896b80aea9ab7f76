import { chmod, chown, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { openToAppend, replaceFile } from '../../src/common/replace-file.js';
import { failWith } from './failing-files.js';
import { asUnprivilegedUser } from './plain-user.js';

vi.mock('node:fs/promises', async (original) => {
  const { failingFiles } = await import('./failing-files.js');
  return failingFiles(await original());
});

let dir: string;
let path: string;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'tserf-replace-'));
  path = join(dir, 'file');
});
afterEach(async () => {
  failWith();
  await rm(dir, { recursive: true });
});

const isDraft = (at: string) => at.endsWith('.new');
const content = () => readFile(path, 'utf8');

test.each([
  ['a full disk', 'write', 'ENOSPC'],
  ['a disk that became read-only', 'open', 'EROFS'],
  ['a disk with an error', 'rename', 'EIO'],
] as const)(
  '%s leaves the old contents and no temporary file, and the next attempt succeeds',
  async (_, at, code) => {
    await writeFile(path, 'old');

    failWith((step, where) =>
      step === at && (at !== 'write' || isDraft(where)) ? code : undefined,
    );
    await expect(replaceFile(path, 'new content', 0o644)).rejects.toMatchObject({ code });

    expect(await content()).toBe('old');
    expect(await readdir(dir)).toEqual(['file']);
    failWith();
    await replaceFile(path, 'new content', 0o644);
    expect(await content()).toBe('new content');
    expect(await readdir(dir)).toEqual(['file']);
  },
);

test.each([
  ['another file cannot be created beside it', 'open', 'EACCES'],
  ['only the file itself can be written', 'open', 'EROFS'],
  ['nothing can take its place, as it is mounted by itself', 'rename', 'EBUSY'],
  ['its place is on another disk', 'rename', 'EXDEV'],
] as const)('if %s, the file is written in place and keeps its mode', async (_, at, code) => {
  await writeFile(path, 'the old content, which is longer');
  await chmod(path, 0o640);
  const { ino } = await stat(path);

  failWith((step, where) =>
    step === at && (at === 'rename' || isDraft(where)) ? code : undefined,
  );
  await replaceFile(path, 'new', 0o644);

  expect(await content()).toBe('new');
  expect(await stat(path)).toMatchObject({ ino });
  expect((await stat(path)).mode & 0o777).toBe(0o640);
  expect(await readdir(dir)).toEqual(['file']);
});

test('creating a file fails in a directory without write permission', async () => {
  failWith((step, where) => (step === 'open' && isDraft(where) ? 'EACCES' : undefined));

  await expect(replaceFile(path, 'new', 0o644)).rejects.toMatchObject({ code: 'EACCES' });

  expect(await readdir(dir)).toEqual([]);
});

test('a full disk while writing in place is reported, and the next attempt repairs the file', async () => {
  await writeFile(path, 'old');

  failWith((step, where) =>
    step === 'rename' ? 'EBUSY' : step === 'write' && !isDraft(where) ? 'ENOSPC' : undefined,
  );
  await expect(replaceFile(path, 'new content', 0o644)).rejects.toMatchObject({ code: 'ENOSPC' });
  failWith((step) => (step === 'rename' ? 'EBUSY' : undefined));
  await replaceFile(path, 'new content', 0o644);

  expect(await content()).toBe('new content');
});

test('in a read-only directory, only a writable file can be replaced', async () => {
  await asUnprivilegedUser(dir, async () => {
    await writeFile(path, 'old');
    await chmod(dir, 0o555);

    await replaceFile(path, 'new', 0o644);
    const other = replaceFile(join(dir, 'other'), 'new', 0o644);

    await expect(other).rejects.toMatchObject({ code: 'EACCES' });
    expect(await content()).toBe('new');
    expect(await readdir(dir)).toEqual(['file']);
    await chmod(dir, 0o755);
  });
});

test.runIf(process.geteuid?.() === 0)(
  'a file that root replaces keeps its owner, group and mode',
  async () => {
    await writeFile(path, 'old');
    await chmod(path, 0o640);
    await chown(path, 1_001, 1_002);

    await replaceFile(path, 'new', 0o600);

    expect(await stat(path)).toMatchObject({ uid: 1_001, gid: 1_002 });
    expect((await stat(path)).mode & 0o777).toBe(0o640);
  },
);

test.runIf(process.geteuid?.() === 0)(
  'a file that root creates belongs to the owner of its directory',
  async () => {
    await chown(dir, 1_001, 1_002);

    await replaceFile(path, 'new', 0o600);
    const appended = join(dir, 'appended');
    await (await openToAppend(appended, 0o644)).close();

    for (const file of [path, appended]) {
      expect(await stat(file)).toMatchObject({ uid: 1_001, gid: 1_002 });
    }
  },
);

test.runIf(process.geteuid?.() === 0)(
  'a service can replace a root-owned file in its own directory',
  async () => {
    await writeFile(path, 'old');
    await asUnprivilegedUser(dir, async () => {
      await replaceFile(path, 'new', 0o600);
    });

    expect(await content()).toBe('new');
    expect(await stat(path)).toMatchObject({ uid: 65_534 });
  },
);
