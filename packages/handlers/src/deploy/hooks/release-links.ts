import { readdir, readlink } from 'node:fs/promises';
import { dirname, join, resolve, sep } from 'node:path';
import { TserfError } from '@tserf/agent/plugin';
import type { ExternalLink } from '@tserf/rollout';
import { physicalPath } from '../../shared/physical-path.js';
import { isWithin } from '../app/shared-dirs.js';

/**
 * Rejects if a link points outside both the release and the allowed paths. The release need not
 * exist yet.
 *
 * @param allowed Absolute paths of files and directories.
 */
export async function checkLinks(
  links: readonly ExternalLink[],
  releaseDir: string,
  allowed: readonly string[],
): Promise<void> {
  // Use real paths, because the app's directory may be a link and the kernel resolves `..` against
  // the real directory.
  const top = await physicalPath(releaseDir);
  const physical = await Promise.all(allowed.map(physicalPath));
  const accepted = new Set<string>();
  for (const { path, destination } of links) {
    const resolved = resolve(top, destination);
    if (accepted.has(resolved)) continue;
    if (
      !isInside(resolved, [...allowed, ...physical]) &&
      !isInside(await physicalPath(resolved), physical)
    )
      throw new TserfError(
        'DENIED',
        `the link ${path} points outside the release, to ${resolved} (to allow that, add it to the app's 'links' option)`,
      );
    accepted.add(resolved);
  }
}

/**
 * Rejects if linking in the shared directories could change where a link in an installed release
 * points. Two kinds of link are affected: one that would be copied into a shared directory, and one
 * whose target has `..` after a name, since that name could be a shared directory.
 */
export async function checkLinksWithShared(
  releaseDir: string,
  shared: readonly string[],
): Promise<void> {
  if (shared.length === 0) return;
  for await (const path of linksIn(releaseDir, '')) {
    const problem = `the link ${path} cannot be checked`;
    if (isWithin(dirname(path), shared))
      throw new TserfError('INVALID', `${problem}, because it is in a shared directory: remove it`);
    const target = await readlink(join(releaseDir, path));
    const names = target.replace(/^(\.{0,2}\/)*/, '').split('/');
    if (names.includes('..', 1))
      throw new TserfError(
        'INVALID',
        `${problem} when 'shared' is set: rewrite ${target} so that '..' appears only at the start`,
      );
  }
}

async function* linksIn(top: string, dir: string): AsyncGenerator<string> {
  for (const entry of await readdir(join(top, dir), { withFileTypes: true })) {
    const path = join(dir, entry.name);
    if (entry.isSymbolicLink()) yield path;
    else if (entry.isDirectory()) yield* linksIn(top, path);
  }
}

function isInside(path: string, places: readonly string[]): boolean {
  return places.some((place) => join(path, sep).startsWith(join(place, sep)));
}
