import { expect, test } from 'vitest';
import { batchChunksLimit, batchesOf } from '../../src/manifest/batches.js';
import { changesBetween } from '../../src/manifest/changes.js';
import { chunkBytes, type Entry, ManifestError } from '../../src/manifest/manifest.js';
import {
  chunkOf,
  decodePage,
  decodeRoot,
  encodeManifest,
  fileChunks,
} from '../../src/manifest/pages.js';
import { directory, file, link, sorted } from './entries.js';

const hash = 'a'.repeat(64);
const entries = sorted(Array.from({ length: 400 }, (_, at) => file(`f${at}`)));
const pagesOf = (list: readonly Entry[]) => encodeManifest(list).pages.map(String);

test('the root lists the pages, and the pages list the entries', () => {
  const { root, pages } = encodeManifest(entries);

  expect(pages.length).toBeGreaterThan(3);
  expect(decodeRoot(root)).toEqual(pages.map(chunkOf));
  expect(pages.flatMap(decodePage)).toEqual(entries);
});

test('one changed, added or removed file changes one page', () => {
  const all = pagesOf(entries);
  const newPages = (after: string[], before: string[]) =>
    after.filter((page) => !before.includes(page)).length;
  const pageEnds = all.map((page) => (JSON.parse(page) as Entry[]).at(-1)?.path);

  for (const [at, { path }] of entries.entries()) {
    const isPageEnd = pageEnds.includes(path);
    if (at % 40 !== 0 && !isPageEnd) continue;
    const without = pagesOf(entries.toSpliced(at, 1));
    expect(newPages(pagesOf(entries.with(at, file(path, 'changed'))), all)).toBe(1);
    expect(newPages(without, all)).toBeLessThanOrEqual(1);
    // If the new file's path marks the end of a page, it splits an existing page in two.
    expect(newPages(all, without)).toBeLessThanOrEqual(isPageEnd ? 2 : 1);
  }
});

test('no page is larger than a chunk', () => {
  const huge = (path: string, count: number) => ({
    ...file(path),
    sha256: Array(count).fill(hash),
  });

  const { pages } = encodeManifest([huge('a', 10_000), huge('b', 10_000)]);

  expect(pages.map(({ length }) => length <= chunkBytes)).toEqual([true, true]);
  expect(() => encodeManifest([huge('a', 20_000)])).toThrow('a is too large');
});

test.each([
  'not JSON',
  'null',
  '{"pages":{}}',
  '{"pages":[null]}',
  '{"pages":[{"sha256":"../x","size":1}]}',
  ...[0, -1, 1.5, '"1"', chunkBytes + 1].map((n) => `{"pages":[{"sha256":"${hash}","size":${n}}]}`),
])('refuses the root %s', (root) => {
  expect(() => decodeRoot(Buffer.from(root))).toThrow(ManifestError);
});

test('refuses a root whose pages would exhaust memory, and a page that is not an array', () => {
  const pages = Array(101).fill({ sha256: hash, size: chunkBytes });

  expect(() => decodeRoot(Buffer.from(JSON.stringify({ pages })))).toThrow('too large');
  expect(() => decodePage(Buffer.from('{"length":1e9}'))).toThrow(ManifestError);
});

test('identical content is a single chunk, and cannot have two sizes', () => {
  const a = file('a', 'same');

  expect(fileChunks([a, file('b', 'same')])).toEqual([chunkOf(Buffer.from('same'))]);
  expect(() => fileChunks([a, { ...a, path: 'b', size: 1 }])).toThrow('b has an invalid size');
});

test('batches contain only missing chunks, and are bounded in size and count', () => {
  const chunks = (sizes: number[]) => sizes.map((size) => ({ sha256: hash, size }));
  const mixed = chunks([chunkBytes - 1, 7, 1, 1, chunkBytes]);
  const tiny = chunks(Array(batchChunksLimit + 1).fill(1));

  expect(batchesOf(mixed, ({ size }) => size !== 7)).toEqual([[0, 2], [3], [4]]);
  expect(batchesOf(tiny, () => true).map(({ length }) => length)).toEqual([batchChunksLimit, 1]);
});

test('a different content, mode or target counts as a change, but a new directory does not', () => {
  const before = [file('a'), file('b'), link('c', 'a'), file('d'), file('same')];
  const after = [
    file('a', 'new'),
    { ...file('b'), mode: 0o755 },
    link('c', 'b'),
    directory('d'),
    file('d/e'),
    file('same'),
  ];

  expect(changesBetween(before, after).map(({ type, path }) => `${type} ${path}`)).toEqual([
    'changed a',
    'changed b',
    'changed c',
    'removed d',
    'added d/e',
  ]);
});
