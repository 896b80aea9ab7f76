import { realpath } from 'node:fs/promises';
import { basename, dirname, join, resolve, sep } from 'node:path';
import type { ExternalLink } from '@tserf/rollout';

/**
 * Rejects if a link that leaves a release ends outside the allowed paths. The release need not exist yet.
 *
 * @param allowed Absolute paths of files and directories.
 */
export async function checkLinks(
  links: readonly ExternalLink[],
  releaseDir: string,
  allowed: readonly string[],
): Promise<void> {
  // The kernel applies `..` to the real directory, and the directory of the app may be a link.
  const top = await physicalPath(releaseDir);
  const physical = await Promise.all(allowed.map(physicalPath));
  const accepted = new Set<string>();
  for (const { path, destination } of links) {
    const end = resolve(top, destination);
    if (accepted.has(end)) continue;
    if (!isInside(end, [...allowed, ...physical]) && !isInside(await physicalPath(end), physical))
      throw new Error(
        `the link ${path} leads out of the release, to ${end} (to allow that, add it to the app's option 'links')`,
      );
    accepted.add(end);
  }
}

function isInside(path: string, places: readonly string[]): boolean {
  return places.some((place) => join(path, sep).startsWith(join(place, sep)));
}

/** The path without links, as far as it exists. */
function physicalPath(path: string): Promise<string> {
  return realpath(path).catch(async () =>
    path === dirname(path) ? path : join(await physicalPath(dirname(path)), basename(path)),
  );
}
