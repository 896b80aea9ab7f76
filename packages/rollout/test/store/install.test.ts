import { execFileSync } from 'node:child_process';
import {
  appendFileSync,
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { chunkBytes } from '../../src/manifest/manifest.js';
import { FileSet } from '../../src/source/file-set.js';
import * as jobs from '../../src/store/jobs.js';
import { packId } from '../../src/store/pack.js';
import { fileSet, fillStore, flipByte, limits, tempDir } from '../content/test-store.js';
import { link } from '../manifest/entries.js';

// Don't use `{ spy: true }`, which would also replace the methods of the real streams in every
// later test file that this worker runs.
vi.mock('node:fs', async (original) => {
  const fs = await original<typeof import('node:fs')>();
  return { ...fs, copyFileSync: vi.fn(fs.copyFileSync), writeFileSync: vi.fn(fs.writeFileSync) };
});

const texts = fileSet({ 'lib/a': 'one', 'lib/twin': 'one', 'lib/sub/b': 'two', run: 'run', z: '' });
const release = new FileSet(
  [
    ...texts.contents.entries.map((each) =>
      each.path === 'run' ? { ...each, mode: 0o755 } : each,
    ),
    link('start', 'run'),
  ],
  texts,
  limits,
);
const modifiedMs = 1_700_000_000_000;

let storeDir: string;
let base: string;
beforeEach(() => {
  storeDir = tempDir();
  base = tempDir();
  fillStore(storeDir, release);
});
afterEach(() => {
  vi.mocked(copyFileSync).mockReset();
});

function install(name: string, previousDir?: string, { manifest } = release): string {
  const dir = join(base, name);
  const previous = previousDir === undefined ? undefined : { dir: previousDir, manifest };
  mkdirSync(dir);
  const input = { storeDir, limits, manifest, dir, modifiedMs, previous };
  for (let end = { next: 0, total: 1 }; end.next < end.total;)
    end = jobs.installSlice({ ...input, from: end.next });
  return dir;
}

function verify(dir: string, { manifest } = release) {
  const found = [];
  for (let from = 0, total = 1; from < total;) {
    const slice = jobs.verifySlice({ storeDir, limits, manifest, dir, from });
    found.push(...slice.differences);
    from = slice.next;
    total = slice.total;
  }
  return found;
}

function repair(dir: string): string {
  const asideDir = join(base, 'aside');
  const { manifest } = release;
  jobs.repair({ storeDir, limits, manifest, dir, differences: verify(dir), asideDir, modifiedMs });
  return asideDir;
}

/** Simulates reflinks with copies, since a clone is indistinguishable from a copy. */
function pretendReflinks(): void {
  vi.mocked(copyFileSync).mockImplementation((from, to) => {
    writeFileSync(to, readFileSync(from), { flag: 'wx' });
  });
}

function replace(path: string, create: (path: string) => unknown): void {
  rmSync(path, { recursive: true });
  create(path);
}

test('modes and times come from the manifest and the spec, regardless of the umask', () => {
  const umask = process.umask(0o077);
  try {
    install('1');
  } finally {
    process.umask(umask);
  }

  const stats = ['lib', 'lib/a', 'run'].map((path) => statSync(join(base, '1', path)));
  expect(stats.map(({ mode }) => mode & 0o7777)).toEqual([0o755, 0o644, 0o755]);
  expect(stats[1]?.mtimeMs).toBe(modifiedMs);
  expect(readFileSync(join(base, '1/start'), 'utf8')).toBe('run');
});

test('writing to a file changes neither its twin nor another release', () => {
  const first = install('1');
  const second = install('2', first);

  appendFileSync(join(second, 'lib/a'), '!');
  chmodSync(join(second, 'run'), 0o600);

  expect(verify(first)).toEqual([]);
  expect(verify(second).map(({ path }) => path)).toEqual(['lib/a', 'run']);
});

test('long-running work is split into slices', () => {
  const clock = vi.spyOn(performance, 'now');
  clock.mockImplementation(() => 1_000 * clock.mock.calls.length);
  const dir = install('1');
  const { manifest } = release;

  const slice = jobs.verifySlice({ storeDir, limits, manifest, dir, from: 0 });

  clock.mockRestore();
  expect(slice).toMatchObject({ next: 1, total: release.contents.entries.length });
  expect(verify(dir)).toEqual([]);
});

const damages: [name: string, path: string, kind: string, damage: (path: string) => void][] = [
  ['an emptied file', 'lib/a', 'content', (path) => truncateSync(path)],
  ['a changed byte', 'lib/a', 'content', (path) => flipByte(path)],
  ['an appended line', 'lib/a', 'content', (path) => appendFileSync(path, '\n')],
  ['a deleted file', 'lib/a', 'missing', (path) => rmSync(path)],
  ['a deleted directory', 'lib', 'missing', (path) => rmSync(path, { recursive: true })],
  ['a setuid bit', 'run', 'mode', (path) => chmodSync(path, 0o4755)],
  ['a read-only directory', 'lib', 'mode', (path) => chmodSync(path, 0o555)],
  ['a redirected link', 'start', 'content', (path) => replace(path, () => symlinkSync('z', path))],
  ['a directory for a file', 'run', 'type', (path) => replace(path, mkdirSync)],
  [
    'a pipe for a file',
    'run',
    'type',
    (path) => replace(path, () => execFileSync('mkfifo', [path])),
  ],
];

test.each(damages)('%s is detected, not copied, and repaired', (_, path, kind, damage) => {
  const dir = install('1');
  damage(join(dir, path));

  expect(verify(dir)).toEqual([{ path, kind }]);
  expect(verify(install('copied', dir))).toEqual([]);
  pretendReflinks();
  expect(verify(install('cloned', dir))).toEqual([]);

  repair(dir);
  expect(verify(dir)).toEqual([]);
});

test('a file with different permissions is not cloned, because the clone would briefly have them', () => {
  const dir = install('1');
  chmodSync(join(dir, 'run'), 0o4777);
  pretendReflinks();

  install('2', dir);

  const sources = vi.mocked(copyFileSync).mock.calls.map(([from]) => from);
  expect(sources).toContain(join(dir, 'lib/a'));
  expect(sources).not.toContain(join(dir, 'run'));
});

test('a large file is assembled from intact chunks in the previous release and the store', () => {
  const files = fileSet({ large: `${'x'.repeat(chunkBytes)}end` });
  fillStore(storeDir, files);
  const dir = install('1', undefined, files);
  flipByte(join(dir, 'large'));
  rmSync(join(storeDir, packId(files.chunks.slice(2, 3))));

  expect(verify(install('2', dir, files), files)).toEqual([]);
  expect(() => install('3', undefined, files)).toThrow('cannot write large: the stored copy in');
});

test('a repair keeps added files, and moves what it replaces aside', () => {
  const dir = install('1');
  writeFileSync(join(dir, 'lib/cache'), 'added');
  expect(verify(dir)).toEqual([]);
  writeFileSync(join(dir, 'lib/a'), 'hotfix');

  const asideDir = repair(dir);

  expect(existsSync(join(dir, 'lib/cache'))).toBe(true);
  expect(readFileSync(join(asideDir, 'lib/a'), 'utf8')).toBe('hotfix');
});

test('a repair does not write through a link that has replaced a directory', () => {
  const dir = install('1');
  const elsewhere = join(base, 'elsewhere');
  renameSync(join(dir, 'lib'), elsewhere);
  rmSync(join(elsewhere, 'a'));
  symlinkSync(elsewhere, join(dir, 'lib'));
  expect(verify(dir)).toEqual([{ path: 'lib', kind: 'type' }]);

  repair(dir);

  expect(verify(dir)).toEqual([]);
  expect(readdirSync(elsewhere).sort()).toEqual(['sub', 'twin']);
});

test('a full disk is reported with the file name and the error code', () => {
  vi.mocked(writeFileSync).mockImplementationOnce(() => {
    throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
  });

  expect(() => install('1')).toThrow(
    expect.objectContaining({ message: expect.stringContaining('lib/a'), code: 'ENOSPC' }),
  );
});

test('tar installs an archive exactly, with long names, links and files that span slices', () => {
  const long = `${'ü'.repeat(80)}/${'x'.repeat(200)}`;
  const large = Buffer.alloc(9 * chunkBytes + 1, 'pattern');
  const plain = fileSet({ '-a\\b': 'x'.repeat(512), empty: '', large, [long]: 'text' });
  const entries = plain.contents.entries.map((each) =>
    each.path === 'large' ? { ...each, mode: 0o500 } : each,
  );
  const files = new FileSet([...entries, link('link', long)], plain, limits);
  fillStore(storeDir, files);

  const slices: Uint8Array[] = [];
  for (let from: jobs.ArchivePosition | undefined = { entry: 0, chunk: 0 }; from;) {
    const slice = jobs.archiveSlice({
      storeDir,
      limits,
      manifest: files.manifest,
      modifiedMs,
      from,
    });
    slices.push(slice.bytes);
    from = slice.next;
  }
  const archive = join(tempDir(), 'release.tar');
  writeFileSync(archive, Buffer.concat(slices));
  execFileSync('tar', ['-xpf', archive], { cwd: base });

  expect(slices).toHaveLength(2);
  expect(verify(base, files)).toEqual([]);
  expect(statSync(join(base, long)).mtimeMs).toBe(modifiedMs);
});
