import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { dirname, join, relative, sep } from 'node:path';
import { OperationError } from '@tserf/core/internal';

/** A package on disk, and where it belongs below the `node_modules` of the image. */
interface InstalledPackage {
  readonly dir: string;
  /** Such as `zod`, or `yaml/node_modules/zod` if the image has another version of it already. */
  readonly place: string;
}

/**
 * Finds packages and everything that they depend on, as Node.js would. Works with an installation by npm and with the
 * workspace of this repository, where packages are links.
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

/** What of our own packages runs, or is copied by what runs. */
const ownParts = ['', 'package.json', 'bin', 'dist', 'image', 'systemd', 'tserf.schema.json'];

/**
 * Copies packages and everything that they depend on to `node_modules` in the directory `target`: of our own packages the build, of
 * others everything but types and documentation.
 */
export async function copyInstalledPackages(
  dirs: readonly string[],
  target: string,
): Promise<void> {
  for (const { dir, place } of installedPackages(dirs)) {
    const isOurs = place === 'tserf' || place.startsWith('@tserf/');
    await cp(dir, join(target, 'node_modules', place), {
      recursive: true,
      filter(path) {
        const [first = ''] = relative(dir, path).split(sep);
        if (isOurs && !ownParts.includes(first)) return false;
        if (first === 'node_modules' || first === '.git') return false;
        return !/\.(map|tsbuildinfo|md|d\.[cm]?ts)$/.test(path);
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

/** The directory of the package `name` for a program in `from`. */
export function findPackage(from: string, name: string): string {
  for (let dir = from; ; dir = dirname(dir)) {
    const candidate = join(dir, 'node_modules', name);
    if (existsSync(join(candidate, 'package.json'))) return realpathSync(candidate);
    if (dir === dirname(dir)) {
      throw new OperationError('NOT_FOUND', `${from} needs ${name}, which is not installed`);
    }
  }
}
