import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { dirname, join, relative, sep } from 'node:path';
import { OperationError } from '@tserf/core/internal';

/** A package on disk, and its location in the image's `node_modules`. */
interface InstalledPackage {
  readonly dir: string;
  /**
   * For example, `zod`, or `yaml/node_modules/zod` if the image already has a different version.
   */
  readonly place: string;
}

/**
 * Resolves packages and their transitive dependencies the way Node.js would. Works with npm
 * installations and with this repository's workspace, where packages are symlinks.
 */
export function installedPackages(dirs: readonly string[]): readonly InstalledPackage[] {
  const all = new Map(dirs.map((each) => [readManifest(each).name, realpathSync(each)]));
  for (const [place, source] of all) {
    const { dependencies = {} } = readManifest(source);
    for (const dependency of Object.keys(dependencies)) {
      const found = findPackage(source, dependency);
      const taken = all.get(dependency);
      if (taken === undefined) all.set(dependency, found);
      else if (taken !== found) all.set(`${place}/node_modules/${dependency}`, found);
    }
  }
  return [...all].map(([place, source]) => ({ place, dir: source }));
}

/** The parts of our own packages that are needed at runtime. */
const ownParts = [
  '',
  'package.json',
  'bin',
  'dist',
  'image',
  'scripts',
  'systemd',
  'tserf.schema.json',
];

/**
 * Copies packages and their transitive dependencies to `node_modules` in `target`. For tserf's own
 * packages, copies only the build output. Documentation is omitted, and so are types unless
 * `hasTypes` is set.
 */
export async function copyInstalledPackages(
  dirs: readonly string[],
  target: string,
  { hasTypes = false } = {},
): Promise<void> {
  for (const { dir, place } of installedPackages(dirs)) {
    const isOurs = place === 'tserf' || place.startsWith('@tserf/');
    await cp(dir, join(target, 'node_modules', place), {
      recursive: true,
      filter(path) {
        const [first = ''] = relative(dir, path).split(sep);
        if (isOurs && !ownParts.includes(first)) return false;
        if (first === 'node_modules' || first === '.git') return false;
        if (/\.d\.[cm]?ts$/.test(path)) return hasTypes;
        return !/(\.map|\.tsbuildinfo|(?<!licen[cs]e)\.md)$/i.test(path);
      },
    });
  }
}

interface Manifest {
  readonly name: string;
  readonly dependencies?: Readonly<Record<string, string>>;
}

function readManifest(dir: string): Manifest {
  return JSON.parse(readFileSync(join(dir, 'package.json'), 'utf8'));
}

/**
 * Returns the directory of the package `name`, as resolved from `from`. Throws `OperationError`
 * (`NOT_FOUND`) if it isn't installed.
 */
export function findPackage(from: string, name: string): string {
  for (let dir = from; ; dir = dirname(dir)) {
    const candidate = join(dir, 'node_modules', name);
    if (existsSync(join(candidate, 'package.json'))) return realpathSync(candidate);
    if (dir === dirname(dir)) {
      throw new OperationError('NOT_FOUND', `${from} needs ${name}, which is not installed`);
    }
  }
}
