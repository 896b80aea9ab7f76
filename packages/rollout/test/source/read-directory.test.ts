import { execFileSync, spawnSync } from 'node:child_process';
import {
  appendFileSync,
  chmodSync,
  mkdirSync,
  rmSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { devNull } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { chunkBytes, sha256Of } from '../../src/manifest/manifest.js';
import { readDirectory } from '../../src/source/read-directory.js';
import { limits, tempDir } from '../content/test-store.js';
import { Clock } from '../engine/world/clock.js';
import { directory, file, link } from '../manifest/entries.js';

function write(dir: string, files: Readonly<Record<string, string>>): string {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, path)), { recursive: true });
    writeFileSync(join(dir, path), text);
  }
  return dir;
}

const tree = (files: Readonly<Record<string, string>>) => write(tempDir(), files);
const entriesIn = (dir: string) => readDirectory(dir, limits).contents.entries;

test('lists files, empty directories and links, with modes that only let the owner write', () => {
  const dir = tree({ run: 'run', secret: 'secret' });
  mkdirSync(join(dir, 'empty'));
  symlinkSync('/etc', join(dir, 'etc'));
  const modes = { run: 0o4777, secret: 0o600, empty: 0o555 };
  for (const [path, mode] of Object.entries(modes)) chmodSync(join(dir, path), mode);

  expect(entriesIn(dir)).toEqual([
    directory('empty'),
    link('etc', '/etc'),
    { ...file('run'), mode: 0o755 },
    { ...file('secret'), mode: 0o600 },
  ]);
});

test('the manifest depends on neither timestamps nor file creation order', () => {
  const one = tree({ 'a/b': '1', 'a.b': '2' });
  const other = tree({ 'a.b': '2', 'a/b': '1' });
  utimesSync(join(other, 'a.b'), 1, 1);

  expect(readDirectory(one, limits).manifest).toBe(readDirectory(other, limits).manifest);
});

test("macOS's metadata files are never sent", () => {
  const dir = tree({ '.DS_Store': '', '__MACOSX/a': '', 'sub/._a': '', 'sub/a._b': '' });

  expect(entriesIn(dir).map(({ path }) => path)).toEqual(['sub', 'sub/a._b']);
});

test('`.git` is never sent, regardless of `.tserfignore`', () => {
  const dir = tree({ '.git/config': '', 'sub/.git': '', 'sub/a': '', '.tserfignore': '!.git' });

  expect(entriesIn(dir).map(({ path }) => path)).toEqual(['sub', 'sub/a']);
});

test('reports a special file, unless it is ignored', () => {
  const dir = tree({ a: '' });
  execFileSync('mkfifo', [join(dir, 'pipe')]);

  expect(() => entriesIn(dir)).toThrow(`${dir}/pipe is not a file, directory or link`);
  expect(entriesIn(write(dir, { '.tserfignore': 'pipe' }))).toHaveLength(1);
});

test('reports a missing directory, and a file beyond the limit before reading anything', () => {
  const dir = tree({ a: 'a', large: '' });
  truncateSync(join(dir, 'large'), limits.maxBytes + 1);

  expect(() => readDirectory(dir, limits, () => expect.unreachable())).toThrow('large exceeds');
  expect(() => entriesIn(join(dir, 'none'))).toThrow(`cannot read ${dir}/none`);
});

test.each([
  ['grows', (path: string) => appendFileSync(path, 'x')],
  ['shrinks', (path: string) => truncateSync(path, 1)],
  ['is overwritten in place', (path: string) => writeFileSync(path, 'y', { flag: 'r+' })],
])('reports a file that %s while it is being hashed', (_, change) => {
  const dir = tree({ log: 'x'.repeat(chunkBytes + 1) });
  const path = join(dir, 'log');
  utimesSync(path, 1, 1);

  expect(() => readDirectory(dir, limits, () => change(path))).toThrow(
    `${path} changed while it was being read`,
  );
});

test('reports a file that changes or disappears between hashing and sending', () => {
  const dir = tree({ a: 'one', b: 'two' });
  const files = readDirectory(dir, limits);
  expect(`${files.read(sha256Of('one'))}`).toBe('one');

  write(dir, { a: 'ONE' });
  rmSync(join(dir, 'b'));

  expect(() => files.read(sha256Of('one'))).toThrow(`${dir}/a changed while it was being read`);
  expect(() => files.read(sha256Of('two'))).toThrow(`cannot read ${dir}/b`);
});

const paths = ['', 'a/', 'a/b/', 'b/', 'a/b/a/'].flatMap((prefix) =>
  ['x.log', 'X.LOG', 'keep.log', '#c', '!d', 'e f', '...'].map((name) => prefix + name),
);

const patterns = [
  ...['*', '*/', '*.log', 'keep.log', '/x.log', '?.[a-l]og', 'e f  ', '...', '#c', '\\#c', '\\!d'],
  ...['a', 'a/', '/a', 'b/', 'a/b', 'a/*', 'a/**', '**/b', 'a/**/x.log', '*/x.log', 'x.log/'],
];

/** Ignore files, keyed by directory. In the first case, an inner one re-includes a directory. */
function ignoreCases(): Record<string, string>[] {
  const random = new Clock(1);
  const line = () => (random.chance(0.4) ? '!' : '') + random.pick(patterns);
  const text = () => [line(), line(), line()].join(random.pick(['\n', '\r\n']));
  const cases = Array.from({ length: 25 }, () => ({ '': text(), 'a/': text(), 'a/b/': text() }));
  return [{ '': 'b/\n*.log', 'a/': '!b/', 'a/b/': '' }, ...cases];
}

test('`.tserfignore` ignores what Git would', () => {
  const dir = tree(Object.fromEntries(paths.map((path) => [path, ''])));
  const env = { PATH: process.env['PATH'], GIT_CONFIG_GLOBAL: devNull, GIT_CONFIG_NOSYSTEM: '1' };
  execFileSync('git', ['init', '--quiet', '--template='], { cwd: dir, env });
  const args = ['-c', 'core.ignoreCase=false', 'check-ignore', '--stdin', '-z'];
  let ignoredCount = 0;

  for (const texts of ignoreCases()) {
    for (const [prefix, text] of Object.entries(texts)) {
      // A manifest needs at least one file.
      const rules = `${text}\n!/.gitignore\n`;
      write(dir, { [`${prefix}.gitignore`]: rules, [`${prefix}.tserfignore`]: rules });
    }
    const { stdout } = spawnSync('git', args, { cwd: dir, env, input: paths.join('\0') });
    const ignored = paths.filter((path) => `${stdout}`.split('\0').includes(path));
    const sent = entriesIn(dir).map(({ path }) => path);
    const unsent = paths.filter((path) => !sent.includes(path));
    expect(unsent, JSON.stringify(texts)).toEqual(ignored);
    ignoredCount += ignored.length;
  }

  expect(ignoredCount).toBeGreaterThan(100);
});

test('an ignore file to which PowerShell has appended a line is refused', () => {
  const dir = tree({ '.tserfignore': '*.log\n', 'dump.sql': '' });
  appendFileSync(join(dir, '.tserfignore'), 'dump.sql\r\n', 'utf16le');

  expect(() => entriesIn(dir)).toThrow('.tserfignore: line 2 has NUL bytes');
});

test('an ignore file that never ends is refused', () => {
  const dir = tree({ a: '' });
  symlinkSync('/dev/zero', join(dir, '.tserfignore'));

  expect(() => entriesIn(dir)).toThrow('.tserfignore must be a regular file of up to 1 MB');
});

test.each(['logs\\a.log', '.\\notes.txt', 'Temp\\'])('the Windows path %s is refused', (line) => {
  const dir = tree({ '.tserfignore': `# a\\b\r\n\\#a\\ \r\n${line}\r\n`, a: '' });

  expect(() => entriesIn(dir)).toThrow('.tserfignore: line 3 has a backslash');
});
