import type { FileRef, RolloutFiles } from '@tserf/rollout';

/** Downloads an archive to the coordinator. The other nodes get it from each other. */
export async function download(
  url: string,
  files: Pick<RolloutFiles, 'add'>,
  signal: AbortSignal,
): Promise<FileRef> {
  // Otherwise `fetch` decompresses what a server declares as compressed.
  const response = await fetch(url, { signal, headers: { 'accept-encoding': 'identity' } });
  if (!response.ok || response.body === null) {
    // Without the query string, which may be a signature.
    const { origin, pathname } = new URL(url);
    throw new Error(`${origin}${pathname} answered with status ${response.status}`);
  }
  return files.add(response.body);
}

/** Throws unless the bytes start like a gzip file. Servers answer with an HTML page on errors, some of them with status 200. */
export function checkArchiveStart(part: Uint8Array): void {
  if (part[0] === 0x1f) return;
  const isPage = Buffer.from(part.subarray(0, 60)).toString('latin1').trimStart().startsWith('<');
  throw new Error(`the artifact is not a .tar.gz file${isPage ? ', but a web page' : ''}`);
}
