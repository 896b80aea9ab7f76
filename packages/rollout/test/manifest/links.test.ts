import { mkdirSync, realpathSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { externalLinks } from '../../src/manifest/links.js';
import { type Entry, ManifestError } from '../../src/manifest/manifest.js';
import { tempDir } from '../content/test-store.js';
import { Clock } from '../engine/world/clock.js';
import { directory, file, link, sorted } from './entries.js';

const external = (...entries: Entry[]) => externalLinks(sorted(entries));

test.each(['leak', '...'])('`..` after a link to the root escapes the tree (%s)', (name) => {
  const target = `${'a/'.repeat(15)}${'../'.repeat(15)}etc/passwd`;

  const found = external(directory('etc'), file('etc/passwd'), link('a', '.'), link(name, target));

  expect(found).toEqual([{ path: name, destination: `${'../'.repeat(15)}etc/passwd` }]);
});

test('a name that merely starts with two dots is inside the tree', () => {
  expect(external(directory('...'), link('a', '...'), link('b', '..c'))).toEqual([]);
});

test('reports each link in a chain that ends outside the tree, as in a venv', () => {
  const found = external(
    directory('bin'),
    link('bin/python', 'python3'),
    link('bin/python3', '/usr/bin/python3'),
  );

  expect(found.map(({ destination }) => destination)).toEqual(Array(2).fill('/usr/bin/python3'));
});

test.each(['missing/..', 'file/..', 'usr/..', '/usr/../etc', '../shared/../x'])(
  'refuses %s, whose destination the manifest does not determine',
  (target) => {
    expect(() => external(file('file'), link('usr', '/usr'), link('a', target))).toThrow(
      `the link a → ${target} cannot be checked`,
    );
  },
);

test('follows a chain as far as Linux does, and treats a loop as dangling', () => {
  const chain = Array.from({ length: 40 }, (_, at) => link(`${at}`, at === 0 ? '/' : `${at - 1}`));

  expect(external(...chain)).toHaveLength(40);
  expect(external(link('a', 'b'), link('b', 'a/..'))).toEqual([]);
});

const names = ['a', 'b', '...'];

function randomTree(random: Clock, outside: string): Entry[] {
  const entries = new Map<string, Entry>();
  const prefixes = [''];
  for (let count = 0; count < 6; count += 1) {
    const path = random.pick(prefixes) + random.pick(names);
    if (entries.has(path)) continue;
    const length = random.pick([1, 1, 2, 3, 4]);
    const parts = Array.from({ length }, () => random.pick([...names, '.', '..', '..']));
    const target = (random.chance(0.1) ? `${outside}/` : '') + parts.join('/');
    const entry = random.chance(0.5)
      ? link(path, target)
      : random.pick([directory(path), directory(path), file(path)]);
    entries.set(path, entry);
    if (entry.type === 'directory') prefixes.push(`${path}/`);
  }
  return sorted([...entries.values()]);
}

function create(top: string, entries: readonly Entry[]): void {
  rmSync(top, { recursive: true, force: true });
  mkdirSync(top, { recursive: true });
  for (const entry of entries) {
    const path = join(top, entry.path);
    if (entry.type === 'link') symlinkSync(entry.target, path);
    else if (entry.type === 'file') writeFileSync(path, '');
    else mkdirSync(path);
  }
}

/** Resolves a path on the real file system. Returns undefined if it is dangling. */
function realDestination(path: string): string | undefined {
  try {
    // Also ask the kernel whether the path resolves, because `realpath` is implemented in the C
    // library and could disagree with it.
    statSync(path);
    return realpathSync.native(path);
  } catch {
    return undefined;
  }
}

function externalOrRefused(entries: readonly Entry[]) {
  try {
    return externalLinks(entries);
  } catch (error) {
    if (error instanceof ManifestError) return undefined;
    throw error;
  }
}

test.skipIf(process.platform === 'win32')(
  'links resolve as they do on the real file system',
  () => {
    const outside = join(realpathSync(tempDir()), 'outside');
    const top = join(outside, 'release');
    // Create most of the names outside the tree too, so that an escaping link points at something
    // instead of merely dangling.
    for (const name of names) mkdirSync(join(outside, name, name), { recursive: true });
    const random = new Clock(1);
    const counts = { inside: 0, external: 0, refused: 0 };

    for (let round = 0; round < 500; round += 1) {
      const entries = randomTree(random, outside);
      const found = externalOrRefused(entries);
      if (found === undefined) {
        counts.refused += 1;
        continue;
      }
      create(top, entries);
      for (const { path } of entries.filter(({ type }) => type === 'link')) {
        const real = realDestination(join(top, path));
        if (real === undefined) continue;
        const { destination } = found.find((each) => each.path === path) ?? {};
        const context = `${path} in ${JSON.stringify(entries)}`;
        if (destination === undefined) expect(`${real}/`.startsWith(`${top}/`), context).toBe(true);
        else expect(real, context).toBe(resolve(top, destination));
        counts[destination === undefined ? 'inside' : 'external'] += 1;
      }
    }

    expect(Math.min(...Object.values(counts)), JSON.stringify(counts)).toBeGreaterThan(30);
  },
);
