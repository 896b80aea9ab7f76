import { tserfVersion } from './version.js';

const projectUrl = 'https://github.com/tserf/tserf';

/** The public key that signs releases, as PEM. `packaging/install.sh` has the same one. */
const releaseKey = '';

/** This version of tserf, as the project publishes it. */
interface PublishedRelease {
  readonly version: string;
  /** The directory with its server packages. */
  readonly url: string;
  /** The public key that has signed the `SHA256SUMS` in that directory, as PEM. */
  readonly key: string;
}

/**
 * Returns undefined in a build without a release key. The project's URL and its names on npm may
 * then belong to anyone, so nothing may use them.
 */
export function publishedRelease(): PublishedRelease | undefined {
  if (releaseKey.length === 0) return undefined;
  const version = tserfVersion();
  return { version, url: `${projectUrl}/releases/download/v${version}`, key: releaseKey };
}

/** Returns where a user finds a page such as `guides/install.md`. The npm packages have no pages. */
export function docsLink(page: string): string {
  const release = publishedRelease();
  return release ? `${projectUrl}/blob/v${release.version}/docs/${page}` : `docs/${page}`;
}
