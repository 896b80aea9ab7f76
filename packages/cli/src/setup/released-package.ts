// Downloads a server package, with the checks of packaging/install.sh. That script needs programs
// that a laptop may lack.
import { createHash, createPublicKey, type KeyObject, verify } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { httpRequest, redactUrl } from '@tserf/agent/plugin';
import { CommandError, printLine } from '@tserf/command';
import type { CommandEnvironment } from '@tserf/command/experimental';
import { publishedRelease, systemErrorText, tserfVersion, withSignal } from '@tserf/core/internal';

export interface ServerPackage {
  /** Its path, or its URL without credentials. */
  readonly source: string;
  readonly hash: string;
  /** Undefined if the file doesn't say. */
  readonly version: string | undefined;
  /** @throws {CommandError} If it cannot be downloaded, or doesn't match `hash`. */
  read(): Promise<Uint8Array>;
}

/** Several times the size of a package. */
const downloadLimitBytes = 256 * 1_024 * 1_024;

/** Enough for a package at half a megabit per second. */
const downloadLimitMs = 15 * 60_000;

export const hashOf = (bytes: Uint8Array) => createHash('sha256').update(bytes).digest('hex');

/**
 * Looks up a file in the signed checksums of this version's release, and downloads it only when it
 * is read. Resolves to undefined if there is no release that can be verified.
 *
 * @throws {CommandError} If the release is unreachable, forged, or of another version.
 */
export async function releasedPackage(
  name: string,
  { io }: CommandEnvironment,
): Promise<ServerPackage | undefined> {
  const published = publishedRelease();
  const url = io.env['TSERF_URL'] || published?.url;
  const keyFile = io.env['TSERF_RELEASE_KEY'];
  if (url === undefined) return undefined;
  const key = keyFile ? await readKey(keyFile) : published?.key;
  if (key === undefined) return undefined;

  const shown = showUrl(url);
  const checksums = await download(`${url}/SHA256SUMS`);
  if (!verify('sha256', checksums, key, await download(`${url}/SHA256SUMS.sig`)))
    throw new CommandError(`${shown}/SHA256SUMS is not signed by the release key`);
  const [heading, ...lines] = checksums.toString().split('\n');
  // Every release has a valid signature, including old ones with known vulnerabilities.
  if (heading !== `# tserf ${tserfVersion()}`)
    throw new CommandError(`${shown} is not the release of your tserf, ${tserfVersion()}`);
  const hash = lines.find((line) => line.endsWith(`  ${name}`))?.split(' ')[0];
  if (hash === undefined) throw new CommandError(`the release at ${shown} has no ${name}`);

  const source = `${shown}/${name}`;
  const downloadVerified = async () => {
    printLine(io.stdout, `Downloading ${name}`);
    const bytes = await download(`${url}/${name}`);
    if (hashOf(bytes) !== hash)
      throw new CommandError(`${source} does not match the signed SHA256SUMS`);
    return bytes;
  };
  let content: Promise<Uint8Array> | undefined;
  return { source, hash, version: tserfVersion(), read: () => (content ??= downloadVerified()) };
}

async function readKey(file: string): Promise<KeyObject> {
  try {
    return createPublicKey(await readFile(file));
  } catch (cause) {
    const problem = `cannot read the public key in TSERF_RELEASE_KEY, ${file}`;
    throw new CommandError(`${problem}: ${systemErrorText(cause)}`, { cause });
  }
}

/** A mirror's URL may contain credentials. */
function showUrl(url: string): string {
  return url.startsWith('file:') ? url : redactUrl(url).replace(/\/$/, '');
}

async function download(url: string): Promise<Buffer> {
  try {
    if (url.startsWith('file:')) return await readFile(new URL(url));
    return await withSignal([], downloadLimitMs, (signal) => fetchBounded(url, signal));
  } catch (cause) {
    const problem = `cannot download ${showUrl(url)}: ${systemErrorText(cause)}`;
    throw new CommandError(`${problem} (set TSERF_URL to a mirror, or pass -package)`, { cause });
  }
}

async function fetchBounded(url: string, signal: AbortSignal): Promise<Buffer> {
  const response = await httpRequest(url, { signal });
  try {
    if (response.status !== 200) throw new Error(`HTTP status ${response.status}`);
    const chunks: Uint8Array[] = [];
    let sizeBytes = 0;
    for await (const chunk of response.body) {
      sizeBytes += chunk.length;
      if (sizeBytes > downloadLimitBytes) throw new Error('the response is too large');
      chunks.push(chunk);
    }
    return Buffer.concat(chunks);
  } finally {
    response.close();
  }
}
