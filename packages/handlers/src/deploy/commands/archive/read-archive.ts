import { open } from 'node:fs/promises';
import { errorText } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import { CommandError } from '@tserf/command';
import {
  applyIgnoreFiles,
  type Entry,
  FileSet,
  type ManifestLimits,
} from '@tserf/rollout/commands';
import { Header } from 'tar';
import { ArchiveEntries } from './archive-entries.js';
import { readTar } from './read-tar.js';
import { readZip } from './read-zip.js';
import { Spool } from './spool.js';

/** Unsupported formats by magic number, recognized only to give a helpful error. */
const otherFormats = {
  fd377a585a: 'xz',
  '425a68': 'bzip2',
  '28b52ffd': 'zstd',
  '377abcaf': '7z',
  '52617221': 'RAR',
};

export interface ArchiveOptions {
  /** The archive's name in error messages. */
  readonly name: string;
  readonly keepsTopDir: boolean;
  readonly limits: ManifestLimits;
  /** Called with a number from 0 to 1. */
  onProgress(fraction: number): void;
}

/** An archive's files, and how they differ from what it contains. */
interface Archive {
  readonly files: FileSet;
  readonly strippedDir: string | undefined;
  /** The paths that its `.tserfignore` files exclude. */
  readonly ignored: readonly string[];
  readonly setuidFiles: readonly string[];
}

/**
 * Reads a `.tar`, `.tar.gz` or `.zip` file, detecting the format from its content. Entry names are
 * never used as paths on disk.
 *
 * @throws {CommandError} If the archive is damaged, is too large, or contains an entry that is not
 *   allowed in a release.
 */
export async function readArchive(
  path: string,
  { name, keepsTopDir, limits, onProgress }: ArchiveOptions,
): Promise<Archive> {
  let spool: Spool | undefined;
  try {
    const format = await formatOf(path);
    spool = new Spool();
    const entries = new ArchiveEntries(limits, spool);
    if (format === 'zip') await readZip(path, { entries, spool, onProgress });
    else await readTar(path, { entries, spool, onProgress, isGzip: format === 'gzip' });
    const strippedDir = keepsTopDir ? undefined : entries.topDir;
    const list = strippedDir === undefined ? entries.all : inside(strippedDir, entries.all);
    const { files, ignored } = applyIgnoreFiles(new FileSet(list, spool, limits), limits);
    return { files, strippedDir, ignored, setuidFiles: entries.setuidFiles };
  } catch (error) {
    spool?.close();
    throw new CommandError(`${name}: ${errorText(error)}`);
  }
}

function inside(dir: string, entries: readonly Entry[]): Entry[] {
  return entries
    .filter(({ path }) => path !== dir)
    .map((entry) => ({ ...entry, path: entry.path.slice(dir.length + 1) }));
}

/** The v7 format has no magic number, so fall back to the header checksum. */
function isTarHeader(block: Buffer): boolean {
  if (block.toString('latin1', 257, 262) === 'ustar') return true;
  try {
    return new Header(block).cksumValid;
  } catch {
    // The header has a malformed numeric field.
    return false;
  }
}

async function formatOf(path: string): Promise<'zip' | 'gzip' | 'tar'> {
  const file = await open(path);
  const { buffer, bytesRead } = await file.read(Buffer.alloc(512)).finally(() => file.close());
  const start = buffer.toString('hex', 0, 8);
  if (isTarHeader(buffer)) return 'tar';
  if (/^504b(0304|0506)/.test(start)) return 'zip';
  if (start.startsWith('1f8b')) return 'gzip';
  const [, other] = Object.entries(otherFormats).find(([magic]) => start.startsWith(magic)) ?? [];
  if (other !== undefined)
    throw new TserfError(
      'INVALID',
      `${other} is not supported: extract it, and deploy the directory`,
    );
  const hint = hintFor(buffer.toString('utf8', 0, bytesRead).trimStart());
  throw new TserfError('INVALID', `it is not a .tar, .tar.gz or .zip file (${hint})`);
}

/** Servers often return a login page or a description of the file, even with status 200. */
function hintFor(start: string): string {
  if (start === '') return 'it is empty';
  if (start.startsWith('<')) return 'it is a web page';
  if (start.startsWith('{')) return 'it is JSON';
  if (start.startsWith('version https://git-lfs')) return 'it is a Git LFS pointer';
  return 'to deploy a single file, put it in a directory';
}
