import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { installedPackages } from '../../src/image/installed-packages.js';

let root: string;
beforeEach(() => {
  root = realpathSync(mkdtempSync(join(tmpdir(), 'tserf-installed-')));
});
afterEach(() => rmSync(root, { recursive: true }));

function install(dir: string, name: string, ...dependencies: readonly string[]): void {
  mkdirSync(join(root, dir), { recursive: true });
  const ranges = Object.fromEntries(dependencies.map((dependency) => [dependency, '*']));
  writeFileSync(join(root, dir, 'package.json'), JSON.stringify({ name, dependencies: ranges }));
}

test('finds transitive dependencies and multiple versions, including for linked packages', () => {
  install('packages/cli', 'tserf', 'a', 'b');
  install('packages/a', '@tserf/a', 'b');
  install('node_modules/b', 'b', 'tserf');
  install('packages/a/node_modules/b', 'b');
  symlinkSync(join(root, 'packages/a'), join(root, 'node_modules/a'));
  symlinkSync(join(root, 'packages/cli'), join(root, 'node_modules/tserf'));

  const found = installedPackages([join(root, 'packages/cli')]);

  expect(found).toEqual([
    { place: 'tserf', dir: join(root, 'packages/cli') },
    { place: 'a', dir: join(root, 'packages/a') },
    { place: 'b', dir: join(root, 'node_modules/b') },
    { place: 'a/node_modules/b', dir: join(root, 'packages/a/node_modules/b') },
  ]);
});

test('names a dependency that is not installed', () => {
  install('cli', 'tserf', 'missing');

  expect(() => installedPackages([join(root, 'cli')])).toThrow(/needs missing, which is not/);
});
