import { execSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { CommandError } from '@tserf/command';
import type { HeaderData } from 'tar';
import { beforeEach, describe, expect, type TestContext, test } from 'vitest';
import { testDir, writeTree } from '../shared/files.js';
import { contentsOf, craftTar, craftZip } from './archives.js';

const has = (program: string) => spawnSync(program, ['-h']).error === undefined;

/** What to install, for each tool that is missing. macOS ships BSD tar. */
const missing: Readonly<Record<string, string | false>> = {
  tar: !execSync('tar --version').includes('GNU') && 'GNU tar',
  bsdtar: !has('bsdtar') && 'bsdtar (package libarchive-tools)',
  zip: !has('zip') && 'zip',
  git: !has('git') && 'git',
};

const plain = { 'server.js': 'server'.repeat(200), 'bin/start': '→ ../server.js', empty: '' };

let app: string;
let archive: string;
let skip: TestContext['skip'];
beforeEach((context) => {
  skip = context.skip;
  const dir = testDir();
  app = join(dir, 'app');
  archive = join(dir, 'out.zip');
  writeTree(app, plain);
});

/** Runs a command in the app's directory. The command writes the archive to `$OUT`. */
function pack(command: string): Buffer {
  const needed = missing[command.split(' ')[0] ?? ''];
  if (needed) skip(`needs ${needed}`);
  const env = { PATH: process.env['PATH'], LC_ALL: 'C.UTF-8', OUT: archive };
  execSync(command, { cwd: app, env, stdio: 'pipe' });
  return fs.readFileSync(archive);
}

function read(bytes: Uint8Array, options?: Parameters<typeof contentsOf>[1]) {
  fs.writeFileSync(archive, bytes);
  return contentsOf(archive, options);
}

const modesOf = ({ entries }: Awaited<ReturnType<typeof read>>) =>
  Object.fromEntries(entries.map((entry) => [entry.path, 'mode' in entry && entry.mode]));

describe('archives from real tools', () => {
  const commit = 'git init -q && git add . && git -c user.name=a -c user.email=a@b commit -qm a';

  test.for([
    'tar --format=gnu -czf $OUT .',
    'tar --format=gnu --label=shop -cf $OUT *',
    'tar --format=pax -czf $OUT .',
    'tar --format=ustar -cf $OUT .',
    'tar --format=v7 -cf $OUT .',
    'tar --format=v7 -czf $OUT .',
    'bsdtar -czf - . > $OUT',
    'bsdtar --format=pax -cf $OUT .',
    'bsdtar --format=zip -cf $OUT .',
    'zip -qry $OUT .',
    'zip -qryD -fz $OUT .',
    `${commit} && git archive --format=tar.gz --prefix=shop-9f3c/ HEAD > $OUT`,
    `${commit} && git archive --format=zip --prefix=shop-9f3c/ HEAD > $OUT`,
  ])('%s', async (command) => {
    const length = command.includes('v7') ? 20 : command.includes('ustar') ? 70 : 200;
    const long = { [`${'x'.repeat(length)}/${'ü'.repeat(length / 2)}/日本 語`]: 'long' };
    writeTree(app, long);
    fs.linkSync(join(app, 'server.js'), join(app, 'same'));
    fs.chmodSync(join(app, 'server.js'), 0o755);

    const contents = await read(pack(command));

    expect(contents.texts).toEqual({ ...plain, ...long, same: plain['server.js'] });
    expect(modesOf(contents)).toMatchObject({ 'server.js': 0o755, same: 0o755, empty: 0o644 });
  });

  /** Adds a file with data between three holes, and one that is only a hole. */
  function addSparseFiles() {
    const file = fs.openSync(join(app, 'bin/dätä'), 'w');
    for (const position of [100_000, 1_200_000]) fs.writeSync(file, 'data'.repeat(999), position);
    fs.ftruncateSync(file, 1_500_001);
    fs.closeSync(file);
    fs.truncateSync(join(app, 'empty'), 70_000);
    return fs.statSync(join(app, 'empty')).blocks === 0;
  }

  test.for([
    'bsdtar -cf $OUT bin',
    'tar --sparse --format=gnu -cf $OUT bin',
    'tar --sparse --format=oldgnu -cf $OUT bin',
    'tar --sparse --format=pax --sparse-version=0.0 -cf $OUT bin',
    'tar --sparse --format=pax --sparse-version=0.1 -cf $OUT bin',
    'tar --sparse --format=pax --sparse-version=1.0 -cf $OUT bin',
  ])('refuses sparse files, and says how to repack: %s', async (command) => {
    skip(!addSparseFiles(), 'the file system has no holes');

    await expect(read(pack(command))).rejects.toThrow('bin/dätä is a sparse file: repack');
  });

  test.for(['bsdtar --format=gnutar -cf $OUT .', 'tar -cf $OUT .'])(
    'reads files with holes that were repacked as advised: %s',
    async (command) => {
      addSparseFiles();

      const { texts } = await read(pack(command));

      expect(texts['bin/dätä'] === fs.readFileSync(join(app, 'bin/dätä'), 'utf8')).toBe(true);
    },
  );

  test('omits the metadata that macOS adds, even next to the top-level directory', async () => {
    const names = ['._shop', 'shop/._a', 'shop/a'];
    const tar = craftTar(...names.map((path) => ({ path, text: 'x' })));
    const finder = craftZip({ 'shop/a': 'x', '__MACOSX/': '', '__MACOSX/shop/._a': 'x' });

    for (const bytes of [tar, finder]) expect((await read(bytes)).texts).toEqual({ a: 'x' });
  });

  test("treats PowerShell's backslashes as slashes", async () => {
    const contents = await read(craftZip({ 'css\\': '', 'css\\a.css': 'a', 'index.html': 'b' }));

    expect(modesOf(contents)).toEqual({ css: 0o755, 'css/a.css': 0o644, 'index.html': 0o644 });
  });

  test('scripts and programs become executable if the archive has no real modes', async () => {
    const texts = { run: '#!/bin/sh\n', server: '\x7fELF', text: 'a' };
    const tarWith = (mode: number) =>
      craftTar(...Object.entries(texts).map(([path, text]) => ({ path, text, mode })));

    for (const bytes of [craftZip(texts), tarWith(0o666), tarWith(0)])
      expect(modesOf(await read(bytes))).toEqual({ run: 0o755, server: 0o755, text: 0o644 });
    expect(modesOf(await read(tarWith(0o644)))).toMatchObject({ run: 0o644 });
  });

  test('whoever may read a directory may also enter it', async () => {
    const dir = (path: string, mode: number) => ({ path, mode, type: 'Directory' }) as const;
    const tar = craftTar(dir('a', 0o666), dir('b', 0o640), dir('c', 0), { path: 'd' });

    expect(modesOf(await read(tar))).toMatchObject({ a: 0o755, b: 0o750, c: 0o755 });
  });

  test('drops special bits, and write permission for group and others', async () => {
    const tar = craftTar(
      { path: 'bin', type: 'Directory', mode: 0o1777 },
      { path: 'read-only', mode: 0o444 },
      { path: 'server', mode: 0o6777 },
    );

    expect(modesOf(await read(tar))).toEqual({ bin: 0o755, 'read-only': 0o444, server: 0o755 });
  });

  test('large and duplicate files arrive unchanged, even with padding after the archive', async () => {
    const large = { random: randomBytes(750_001).toString('hex'), same: 'text'.repeat(750_000) };
    writeTree(app, large);
    const bytes = pack('tar -cf - ./server.js . | gzip -1 > $OUT');

    const { texts } = await read(Buffer.concat([bytes, Buffer.alloc(1_000_000)]));

    expect(Object.entries({ ...plain, ...large }).every(([at, text]) => texts[at] === text)).toBe(
      true,
    );
  });
});

test.for([
  [['shop/a', 'shop/b/c'], 'shop', ['a', 'b/c']],
  [['./shop/a/b'], 'shop', ['a/b']],
  [['./', './public/a'], undefined, ['public/a']],
  [['shop/a', 'shop2/b'], undefined, ['shop/a', 'shop2/b']],
  [['shop'], undefined, ['shop']],
] as const)('for %j, the top-level directory %s is stripped', async ([names, dir, paths]) => {
  const { texts, strippedDir } = await read(craftTar(...names.map((path) => ({ path }))));

  expect(strippedDir).toBe(dir);
  expect(Object.keys(texts)).toEqual(paths);
});

describe('refuses', () => {
  const up = { type: 'SymbolicLink', path: 'up', linkpath: '..' } as const;

  test.for<[string, HeaderData]>([
    ['../x is a path outside', { path: '../x' }],
    ['a/../../x is a path outside', { path: 'a/../../x' }],
    ['/etc/x is a path outside', { path: '/etc/x' }],
    ['up/x is inside up, which is not a directory', { path: 'up/x' }],
    ['up/new is inside up', { ...up, path: 'up/new/link' }],
    ['copy is a hard link to up/x', { type: 'Link', path: 'copy', linkpath: 'up/x' }],
    ['copy is a hard link to ../x', { type: 'Link', path: 'copy', linkpath: '../x' }],
    ['the path . for an entry that is not a directory', { ...up, path: '.' }],
    ['pipe is not a file, directory or link', { type: 'FIFO', path: 'pipe' }],
    ['rest is not a file, directory or link', { type: 'ContinuationFile', path: 'rest' }],
  ])('the entry: %s', async ([message, entry]) => {
    await expect(read(craftTar(up, entry))).rejects.toThrow(message);
  });

  test.for(['../x', '..\\x', '/x'])('the path %s in a zip file', async (name) => {
    await expect(read(craftZip({ [name]: '' }))).rejects.toThrow('is a path outside');
  });

  test('an archive beyond the limits, before it is expanded', async () => {
    const limits = { maxEntries: 1, maxBytes: 1_024 ** 2, hint: 'see limits' };
    const huge = craftTar({ path: 'a', size: 2 ** 40 });

    await expect(read(craftZip({ a: '', b: '' }), { limits })).rejects.toThrow(
      'app: b exceeds the limit of 1 files and directories (see limits)',
    );
    await expect(read(huge, { limits })).rejects.toThrow('app: a exceeds the limit of 1 MiB');
  });

  test.for([
    ['it is a web page', Buffer.from('\n<!DOCTYPE html>')],
    ['it is empty', Buffer.of()],
    ['put it in a directory', Buffer.alloc(600, 255)],
    ['xz is not supported', Buffer.from('fd377a585a00', 'hex')],
    ['compressed twice', gzipSync(gzipSync(craftTar({ path: 'a' })))],
    ['the archive is damaged', gzipSync('text')],
    ['there are no files', craftZip({})],
  ] as const)('a file that is not an archive: %s', async ([message, bytes]) => {
    await expect(read(bytes)).rejects.toThrow(message);
  });

  test.for([
    ['-P secret', 'server.js is encrypted'],
    ['-Z bzip2', 'server.js is not compressed with Deflate'],
  ])('a zip file made with %s', async ([option, message]) => {
    await expect(read(pack(`zip -q ${option} $OUT server.js`))).rejects.toThrow(message);
  });
});

test("a sparse file in Solaris's format is refused, but not a file that mentions its field", async () => {
  const text = '25 SUN.holesdata= 0 4096\n';
  const large = { path: 'large', text: text.repeat(50_000) };
  const sparse = [{ path: 'pax', type: 'ExtendedHeader', text } as const, { path: 'holes' }];

  await expect(read(craftTar(large, { path: 'plain' }))).resolves.toBeDefined();
  await expect(read(craftTar(large, ...sparse))).rejects.toThrow('holes is a sparse file');
});

describe('damaged archives', () => {
  const texts = { 'a/b': 'x'.repeat(600), c: 'text' };
  const tar = craftTar(...Object.entries(texts).map(([path, text]) => ({ path, text })));
  const offsets = ({ length }: Buffer, step: number) =>
    Array.from({ length: Math.ceil(length / step) }, (_, index) => index * step);

  test('a wiped header is not taken for the end', async () => {
    const wiped = Buffer.from(tar).fill(0, 3 * 512, 4 * 512);

    await expect(read(wiped)).rejects.toThrow('damaged at a/b (a header is empty)');
  });

  test.for([
    ['tar', tar, 128],
    ['tar.gz', gzipSync(tar), 7],
    ['zip', craftZip(texts), 19],
  ] as const)('a truncated %s is refused', async ([, bytes, step]) => {
    for (const at of [...offsets(bytes, step), bytes.length - 1])
      await expect(read(bytes.subarray(0, at)), `${at}`).rejects.toThrow(CommandError);
  });

  test.for<[string, () => Buffer, number]>([
    ['the headers of a tar', () => craftTar({ path: 'a' }, { path: 'b' }), 61],
    ['a tar.gz', () => gzipSync(tar), 4],
    ['a zip', () => craftZip({ 'a.js': 'one', 'b.js': 'two' }), 3],
    ['a zip64', () => pack('zip -qX -fz $OUT server.js'), 1],
  ])('a flipped bit in %s is either refused or harmless', async ([, make, step]) => {
    const bytes = make();
    const intact = await read(bytes);
    let refusals = 0;

    for (const at of offsets(bytes, step)) {
      const result = await read(bytes.with(at, (bytes[at] ?? 0) ^ 2)).catch((error) => error);
      if (result instanceof CommandError) refusals += 1;
      else expect(result.texts, `${at}`).toEqual(intact.texts);
    }

    expect(refusals).toBeGreaterThan(10);
  });

  test('a zip file that declares too few entries is refused', async () => {
    const zip = craftZip(texts);
    zip.writeUInt16LE(1, zip.length - 12);

    await expect(read(zip)).rejects.toThrow('it has more entries than it declares');
  });
});

test("a name in the code page of Windows Explorer is refused, because it doesn't say which", async () => {
  const zip = craftZip({ 'S_ren.html': '' }).toString('latin1').replaceAll('S_ren', 'S\x9bren');
  fs.writeFileSync(archive, zip, 'latin1');

  await expect(contentsOf(archive)).rejects.toThrow('the name S?ren.html is not in UTF-8');
});
