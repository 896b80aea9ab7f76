import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  appendFileSync,
  chmodSync,
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { Header, type HeaderData } from 'tar';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { unpack } from '../../src/deploy/unpack.js';

const limits = { max_mib: 1, max_files: 10, timeout: 60_000 };

/** macOS has the tar of BSD. */
const isGnuTar = execFileSync('tar', ['--version']).includes('GNU');

let folder: string;
let archive: string;
let release: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'tserf-unpack-'));
  archive = join(folder, 'app.tar.gz');
  release = join(folder, 'a', 'release');
  mkdirSync(join(folder, 'a'));
  mkdirSync(join(folder, 'app', 'bin'), { recursive: true });
  writeFileSync(join(folder, 'app', 'server.js'), 'server'.repeat(10_000));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

/** Packs the directory `app` with the system's tar, which also packs what it should not. */
const pack = (...options: string[]) =>
  execFileSync('tar', ['-czf', archive, '-C', join(folder, 'app'), ...options, '.']);

test('leaves out the metadata files that the tar of macOS adds', async () => {
  for (const name of ['._.', '._server.js', 'bin/._start'])
    writeFileSync(join(folder, 'app', name), 'attributes');
  pack();

  await unpack({ archive, dir: release, limits });

  expect(readdirSync(release, { recursive: true }).sort()).toEqual(['bin', 'server.js']);
});

test('unpacks files and links inside the directory', async () => {
  symlinkSync('../server.js', join(folder, 'app', 'bin', 'start'));
  symlinkSync('not-there-yet', join(folder, 'app', 'bin', 'later'));
  pack();

  await unpack({ archive, dir: release, limits });

  expect(readFileSync(join(release, 'bin', 'start'), 'latin1')).toMatch(/^server/);
});

test.runIf(isGnuTar).each(['gnu', 'pax'])(
  'refuses sparse files in the format %s',
  async (format) => {
    truncateSync(join(folder, 'app', 'server.js'), 500_000);
    pack('--sparse', `--format=${format}`);

    await expect(unpack({ archive, dir: release, limits })).rejects.toThrow(
      'server.js is a sparse file',
    );
  },
);

test.each(['/etc/passwd', '../../secret', 'self/../../secret', '../self/../gone'])(
  'refuses a link to %s',
  async (target) => {
    writeFileSync(join(folder, 'a', 'secret'), '');
    symlinkSync('.', join(folder, 'app', 'self'));
    symlinkSync(target, join(folder, 'app', 'link'));
    pack();

    await expect(unpack({ archive, dir: release, limits })).rejects.toThrow(`link → ${target}`);
    expect(existsSync(release)).toBe(false);
  },
);

test('allows links to named places outside of the release', async () => {
  const shared = join(folder, 'shared');
  symlinkSync(`${shared}/uploads`, join(folder, 'app', 'uploads'));
  symlinkSync('../../shared', join(folder, 'app', 'all'));
  pack();

  await unpack({ archive, dir: release, limits, links: [shared] });
  const other = unpack({ archive, dir: `${release}-2`, limits, links: [`${shared}/uploads`] });

  expect(readlinkSync(join(release, 'uploads'))).toBe(`${shared}/uploads`);
  await expect(other).rejects.toThrow('all → ../../shared');
});

test('modes and times come from the archive, but no special bits, and only the owner may write', async () => {
  const modes = { 'server.js': 0o6777, bin: 0o1777, 'bin/read-only': 0o444 };
  writeFileSync(join(folder, 'app', 'bin', 'read-only'), '');
  for (const [name, mode] of Object.entries(modes)) chmodSync(join(folder, 'app', name), mode);
  utimesSync(join(folder, 'app', 'server.js'), 1e9, 1e9);
  pack();
  const umask = process.umask(0o077);

  await unpack({ archive, dir: release, limits }).finally(() => process.umask(umask));

  const stats = Object.keys(modes).map((name) => statSync(join(release, name)));
  expect(stats.map(({ mode }) => mode & 0o7777)).toEqual([0o755, 0o755, 0o444]);
  expect(stats[0]?.mtimeMs).toBe(1e12);
});

test.each([isGnuTar ? 'gnu' : 'gnutar', 'posix', 'ustar'])(
  'reads the format %s',
  async (format) => {
    const long = join('x'.repeat(90), 'y'.repeat(format === 'ustar' ? 90 : 200), 'ü');
    mkdirSync(dirname(join(folder, 'app', long)), { recursive: true });
    writeFileSync(join(folder, 'app', long), 'content');
    linkSync(join(folder, 'app', 'server.js'), join(folder, 'app', 'same'));
    pack(`--format=${format}`);

    await unpack({ archive, dir: release, limits });

    expect(readFileSync(join(release, long), 'latin1')).toBe('content');
    expect(statSync(join(release, 'same')).ino).toBe(statSync(join(release, 'server.js')).ino);
  },
);

test('nothing is written through a link of the archive', async () => {
  mkdirSync(join(folder, 'outside'));
  symlinkSync(join(folder, 'outside'), join(folder, 'app', 'data'));
  pack('./data');
  const first = gunzipSync(readFileSync(archive)).subarray(0, 512);
  rmSync(join(folder, 'app', 'data'));
  mkdirSync(join(folder, 'app', 'data'));
  writeFileSync(join(folder, 'app', 'data', 'file'), '');
  pack();
  writeFileSync(archive, gzipSync(Buffer.concat([first, gunzipSync(readFileSync(archive))])));

  await expect(unpack({ archive, dir: release, limits })).rejects.toThrow();
  expect(readdirSync(join(folder, 'outside'))).toEqual([]);
});

test('refuses paths out of the directory', async () => {
  pack('-P', isGnuTar ? '--transform=s,server,../../outside,' : '-s,server,../../outside,');

  await expect(unpack({ archive, dir: release, limits })).rejects.toThrow('..');
});

test('refuses an archive that takes too long', async () => {
  pack();

  const unpacked = unpack({ archive, dir: release, limits: { ...limits, timeout: 0 } });

  await expect(unpacked).rejects.toThrow('timed out after 0s (option unpack.timeout)');
});

test('refuses an incomplete archive', async () => {
  pack();
  truncateSync(archive, 200);

  await expect(unpack({ archive, dir: release, limits })).rejects.toThrow(
    'the archive is damaged (zlib: unexpected end of file)',
  );
});

test.each([
  ['files', 'it has more than 10 files (option unpack.max_files)'],
  ['size', 'it has more than 1 MiB (option unpack.max_mib)'],
])('refuses an archive beyond the limit: %s', async (what, message) => {
  if (what === 'size') writeFileSync(join(folder, 'app', 'zero'), Buffer.alloc(2 ** 20));
  else for (let name = 0; name < 10; name += 1) writeFileSync(join(folder, 'app', `${name}`), '');
  pack();

  await expect(unpack({ archive, dir: release, limits })).rejects.toThrow(message);
});

/** An archive of entries without content, which tar would not pack. */
function craft(...entries: HeaderData[]): void {
  const tar = Buffer.alloc(512 * (entries.length + 2));
  for (const [index, entry] of entries.entries())
    new Header({ size: 0, mode: 0o644, ...entry }).encode(tar, 512 * index);
  writeFileSync(archive, gzipSync(tar));
}

test.each<[string, HeaderData]>([
  ['replaced by a link', { type: 'SymbolicLink', path: 'up/secret', linkpath: 'x' }],
  ['joined by a folder', { type: 'SymbolicLink', path: 'up/new/link', linkpath: 'x' }],
  ['linked through a link', { type: 'Link', path: 'copy', linkpath: 'up/secret' }],
  ['linked', { type: 'Link', path: 'copy', linkpath: '../secret' }],
])('a file outside of the release is not %s', async (_, entry) => {
  writeFileSync(join(folder, 'a', 'secret'), 'secret');
  craft({ type: 'SymbolicLink', path: 'up', linkpath: '..' }, entry);

  await expect(unpack({ archive, dir: release, limits, links: [folder] })).rejects.toThrow();

  expect(readdirSync(join(folder, 'a'))).toEqual(['secret']);
  expect(readFileSync(join(folder, 'a', 'secret'), 'latin1')).toBe('secret');
});

test.each<[string, () => void]>([
  ['pipe is not a file, directory or link', () => craft({ type: 'FIFO', path: 'pipe' })],
  ['unlink', () => craft({ type: 'SymbolicLink', path: '.', linkpath: '..' })],
  ['compressed twice', () => rewrite((tar) => gzipSync(tar))],
  ['damaged (TAR_BAD_ARCHIVE: Truncated', () => rewrite((tar) => tar.subarray(0, 30_000))],
  ['damaged (TAR_ENTRY_INVALID', () => rewrite((tar) => tar.fill(65, 0, 20))],
])('refuses an archive, and leaves nothing behind: %s', async (reason, make) => {
  make();

  await expect(unpack({ archive, dir: release, limits })).rejects.toThrow(reason);
  expect(existsSync(release)).toBe(false);
});

function rewrite(change: (tar: Buffer) => Buffer): void {
  pack();
  writeFileSync(archive, gzipSync(change(gunzipSync(readFileSync(archive)))));
}

test('large, empty and repeated files arrive unchanged, also with padding behind the archive', async () => {
  const contents = [randomBytes(1_500_001), Buffer.alloc(3_000_000, 'text'), Buffer.alloc(0)];
  for (const [name, content] of contents.entries())
    writeFileSync(join(folder, 'app', `${name}`), content);
  pack('./server.js');
  appendFileSync(archive, Buffer.alloc(1_000_000));

  await unpack({ archive, dir: release, limits: { ...limits, max_mib: 10 } });

  for (const name of ['0', '1', '2', 'server.js']) {
    const packed = readFileSync(join(folder, 'app', name));
    expect(readFileSync(join(release, name)).equals(packed), name).toBe(true);
  }
  expect(statSync(join(release, '2')).mode).toBe(statSync(join(folder, 'app', '2')).mode);
});
