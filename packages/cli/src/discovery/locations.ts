import { existsSync, readdirSync, realpathSync } from 'node:fs';
import { dirname, join, sep } from 'node:path';

/** A package on disk. */
export interface PackageLocation {
  /** The name under which it is installed, such as `@acme/backup`. */
  readonly name: string;
  /** The real path, with symbolic links resolved. */
  readonly dir: string;
}

/** Finds the package that an import of `name` in the CLI resolves to, if it is installed. */
export function findDependency(cliDir: string, name: string): PackageLocation | undefined {
  return modulesDirs(cliDir)
    .map((modulesDir) => packageIn(modulesDir, name))
    .find((location) => location !== undefined);
}

/**
 * Returns the packages installed alongside `tserf`, in the nearest `node_modules` that contains
 * this installation or a link to it. The working directory is ignored, so running `tserf` in an
 * untrusted project executes none of its code.
 */
export function findSiblings(cliDir: string): readonly PackageLocation[] {
  const installedDir = installedPackageDir(cliDir);
  const home = modulesDirs(installedDir)
    // Skip pnpm's store, which holds each package with its own dependencies. The packages that the
    // user installed are linked outside the store.
    .filter((modulesDir) => !modulesDir.split(sep).includes('.pnpm'))
    .find((modulesDir) => packageIn(modulesDir, 'tserf')?.dir === installedDir);
  if (home === undefined) return [];
  return namesIn(home)
    .flatMap((name) =>
      name.startsWith('@') ? namesIn(join(home, name)).map((each) => `${name}/${each}`) : name,
    )
    .flatMap((name) => packageIn(home, name) ?? []);
}

/**
 * Returns the directory of the package that the user has installed. The package of the repository's
 * URL and of the archive contains the CLI, with its dependencies.
 */
function installedPackageDir(cliDir: string): string {
  const inside = join(sep, 'installation', 'node_modules', 'tserf');
  const isContained = cliDir.endsWith(join(sep, 'node_modules', 'tserf', inside));
  return isContained ? cliDir.slice(0, -inside.length) : cliDir;
}

/** Lists the directories where Node.js looks for packages imported from `dir`, nearest first. */
function modulesDirs(dir: string): readonly string[] {
  const parent = dirname(dir);
  return [join(dir, 'node_modules'), ...(parent === dir ? [] : modulesDirs(parent))];
}

function packageIn(modulesDir: string, name: string): PackageLocation | undefined {
  const dir = join(modulesDir, name);
  return existsSync(join(dir, 'package.json')) ? { name, dir: realpathSync(dir) } : undefined;
}

function namesIn(dir: string): readonly string[] {
  try {
    return readdirSync(dir)
      .filter((name) => !name.startsWith('.'))
      .sort();
  } catch {
    // Treat an unreadable scope directory as empty.
    return [];
  }
}
