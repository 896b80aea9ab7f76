import { expect, test } from 'vitest';
import { chunkBytes, ManifestError } from '../../src/manifest/manifest.js';
import { validateManifest } from '../../src/manifest/validate.js';
import { directory, file, link } from './entries.js';

const limits = { maxEntries: 5, maxBytes: 2 * 1_024 ** 2, hint: 'see limits' };
const hash = 'a'.repeat(64);
const validate = (...values: unknown[]) => validateManifest(values, limits);

test('counts files and links, and drops unknown fields', () => {
  const entries = [directory('a'), file('a/b', 'four'), file('a.txt', ''), link('c', 'a/b')];

  expect(validate(...entries.map((entry) => ({ ...entry, owner: 'root' })))).toEqual({
    entries,
    fileCount: 3,
    sizeBytes: 4,
    externalLinks: [],
  });
});

test.each(['...', '..a', 'a b\n', 'a\\x2db', '__proto__', '😀', 'x'.repeat(255)])(
  'accepts the name %j',
  (name) => expect(validate(file(name)).fileCount).toBe(1),
);

test.each([
  ['/etc/passwd', 'is a path outside the directory'],
  ['..', 'is a path outside the directory'],
  ['a/../../b', 'is a path outside the directory'],
  ['..\\b', 'is a path outside the directory'],
  ['', 'is not a normalized path'],
  ['./a', 'is not a normalized path'],
  ['a//b', 'is not a normalized path'],
  ['a/', 'is not a normalized path'],
  ['a\0', 'is too long, or is not valid UTF-8'],
  ['\ud800', 'is too long, or is not valid UTF-8'],
  ['\ufffd', 'is too long, or is not valid UTF-8'],
  ['é'.repeat(128), 'is too long, or is not valid UTF-8'],
  [`${'a/'.repeat(1_536)}a`, 'is too long, or is not valid UTF-8'],
])('refuses an unsafe path (%#)', (path, problem) => {
  expect(() => validate(file(path, ''))).toThrow(`${path.slice(0, 300)} ${problem}`);
});

test.each<[string, object, string]>([
  ['a device', { type: 'device' }, 'is not a file, directory or link'],
  ['the setuid bit', { mode: 0o4755 }, 'has an invalid mode'],
  ['write permission for others', { mode: 0o666 }, 'has an invalid mode'],
  ['no read permission', { mode: 0o044 }, 'has an invalid mode'],
  ['a mode that overflows', { mode: 2 ** 32 + 0o644 }, 'has an invalid mode'],
  ['a read-only directory', { type: 'directory', mode: 0o555 }, 'has an invalid mode'],
  ['a negative size', { size: -1, sha256: [] }, 'has an invalid size'],
  ['a fractional size', { size: 0.5 }, 'has an invalid size'],
  ['a size in a string', { size: '1' }, 'has an invalid size'],
  ['too few hashes', { size: chunkBytes + 1 }, 'has the wrong number of hashes'],
  ['too many hashes', { sha256: [hash, hash] }, 'has the wrong number of hashes'],
  ['a path as its hash', { sha256: ['../../x'] }, 'has an invalid hash'],
  ['an empty target', { type: 'link', target: '' }, 'is a link with an empty'],
  ['a target with NUL', { type: 'link', target: 'a\0' }, 'is a link with an empty'],
  ['a long target', { type: 'link', target: 'a'.repeat(1_024) }, 'is a link with an empty'],
])('refuses an entry with %s', (_, fields, problem) => {
  expect(() => validate({ ...file('a'), ...fields })).toThrow(`a ${problem}`);
});

test.for([null, 1, 'a', [], { path: 1 }])('refuses %j as an entry', (value) => {
  expect(() => validate(value)).toThrow(ManifestError);
});

test.each([
  ['a is listed twice', [link('a', '/etc'), file('a')]],
  ['a is listed twice, or out of order', [file('b'), file('a')]],
  ['a/b is inside a, which is not a directory', [link('a', '/etc'), file('a/b')]],
  ['a/b is inside a, which is not a directory', [file('a'), file('a/b')]],
  ['a/b is inside a, which is not a directory', [file('a/b')]],
  ['there are no files', [directory('a')]],
  ['there are no files', []],
])('refuses a list in which %s (%#)', (problem, entries) => {
  expect(() => validate(...entries)).toThrow(problem);
});

test('reports the first entry that exceeds a limit', () => {
  const five = [...'abcde'].map((name) => file(name));
  const full = { ...file('a'), size: limits.maxBytes, sha256: [hash, hash, hash] };

  expect(validate(...five).fileCount).toBe(5);
  expect(() => validate(...five, directory('f'), file('g'))).toThrow(
    'f exceeds the limit of 5 files and directories (see limits)',
  );
  expect(validate(full).sizeBytes).toBe(limits.maxBytes);
  expect(() => validate(full, file('b'))).toThrow('b exceeds the limit of 2 MiB (see limits)');
});
