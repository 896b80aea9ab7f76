import { execFile } from 'node:child_process';
import { existsSync, readdirSync, statSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { CommandError, printLine } from '@tserf/command';
import type { CommandEnvironment } from '@tserf/command/experimental';
import { errorText, systemErrorText } from '@tserf/core/internal';
import { versionIn } from './package-version.js';
import { hashOf, releasedPackage, type ServerPackage } from './released-package.js';

/**
 * Finds the package of a kind, such as `x64.deb`. Unless the user has `given` a file or directory,
 * it comes from the clone that this command runs from, where it is built if necessary, or else from
 * the release. Resolves to undefined if there is neither.
 */
export async function findPackage(
  kind: string,
  given: string | undefined,
  environment: CommandEnvironment,
): Promise<ServerPackage | undefined> {
  const path = given ? givenPackage(kind, given) : await packageOfClone(kind, environment);
  if (path === undefined) return releasedPackage(`tserf-${kind}`, environment);
  const bytes = await readFile(path).catch((cause) => {
    throw new CommandError(`cannot read ${path}: ${systemErrorText(cause)}`, { cause });
  });
  return { source: path, hash: hashOf(bytes), version: versionIn(bytes), read: async () => bytes };
}

function givenPackage(kind: string, given: string): string {
  // A copy that was kept for going back may have a name such as tserf-x64-old.deb.
  const [arch = '', format] = kind.split('.');
  if (basename(given).includes(arch) && given.endsWith(`.${format}`)) return given;
  if (statSync(given, { throwIfNoEntry: false })?.isFile())
    throw new CommandError(
      `a server needs a package named like tserf-${kind}, but -package is ${given}`,
    );
  return join(given, `tserf-${kind}`);
}

async function packageOfClone(kind: string, { io, cliDir }: CommandEnvironment) {
  if (cliDir === undefined) return undefined;
  const clone = join(cliDir, '../..');
  const builder = join(clone, 'tools/release/package.mjs');
  if (join(clone, 'packages/cli') !== cliDir || !existsSync(builder)) return undefined;

  const name = `tserf-${kind}`;
  const cached = join(clone, '.cache/packages', kind, name);
  const builtMs = lastBuildMs(clone);
  // The checksums are written last, so an interrupted build has none.
  const isCurrent = (path: string) =>
    existsSync(path) && modifiedMs(join(dirname(path), 'SHA256SUMS')) >= builtMs;
  const found = [cached, join(clone, 'dist', name)].find(isCurrent);
  if (found !== undefined) return found;

  printLine(io.stdout, `Building ${name}, which takes about a minute`);
  // Compiling again would replace the files that this command runs from.
  const env = { ...io.env, TSERF_IS_BUILT: 'yes' };
  await promisify(execFile)(process.execPath, [builder, kind, '--cache'], { env }).catch(
    (cause) => {
      throw new CommandError(`cannot build ${name}: ${errorText(cause).trim()}`, { cause });
    },
  );
  return cached;
}

/** Returns when the code that goes into a package last changed. */
function lastBuildMs(clone: string): number {
  const outputs = readdirSync(join(clone, 'packages')).flatMap((name) => [
    `packages/${name}/dist`,
    `packages/${name}/scripts`,
  ]);
  return [...outputs, 'packages/cli/systemd', 'packaging']
    .map((dir) => join(clone, dir))
    .filter(existsSync)
    .flatMap((dir) => readdirSync(dir, { recursive: true, withFileTypes: true }))
    .filter((entry) => entry.isFile())
    .reduce(
      (latest, { parentPath, name }) => Math.max(latest, modifiedMs(join(parentPath, name))),
      0,
    );
}

const modifiedMs = (path: string) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? -1;
