import { open } from 'node:fs/promises';
import { errorText } from '@tserf/agent/plugin';
import { CommandError } from '@tserf/command';
import { type Entry, FileSet, type ManifestLimits } from '@tserf/rollout/commands';
import { Header } from 'tar/header';
import { ArchiveEntries } from './archive-entries.js';
import { readTar } from './read-tar.js';
import { readZip } from './read-zip.js';
import { Spool } from './spool.js';

/** Formats that are recognized only to explain the refusal, by their first bytes in hexadecimal. */
const otherFormats = {
  fd377a585a: 'xz',
  '425a68': 'bzip2',
  '28b52ffd': 'zstd',
  '377abcaf': '7z',
  '52617221': 'RAR',
};

export interface ArchiveOptions {
  /** What errors call the archive. */
  readonly name: string;
  readonly keepsTopDir: boolean;
  readonly limits: ManifestLimits;
  /** Called with a number from 0 to 1. */
  onProgress(fraction: number): void;
}

/**
 * Reads a `.tar`, `.tar.gz` or `.zip` file, whatever its name. Nothing in it is extracted under its own name.
 *
 * @throws {CommandError} If the archive is damaged, is too large, or has an entry that a release cannot have.
 */
export async function readArchive(
  path: string,
  { name, keepsTopDir, limits, onProgress }: ArchiveOptions,
): Promise<{ readonly files: FileSet; readonly strippedDir: string | undefined }> {
  let spool: Spool | undefined;
  try {
    const format = await formatOf(path);
    const entries = new ArchiveEntries(limits);
    spool = new Spool();
    if (format === 'zip') await readZip(path, { entries, spool, onProgress });
    else await readTar(path, { entries, spool, onProgress, isGzip: format === 'gzip' });
    const strippedDir = keepsTopDir ? undefined : entries.topDir;
    const list = strippedDir === undefined ? entries.all : inside(strippedDir, entries.all);
    const sent = list.filter(({ path }) => !path.split('/').includes('.git'));
    return { files: new FileSet(sent, spool, limits), strippedDir };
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

/** The format v7 has no signature, but it has the checksum. */
function isTarHeader(block: Buffer): boolean {
  if (block.toString('latin1', 257, 262) === 'ustar') return true;
  try {
    return new Header(block).cksumValid;
  } catch {
    // A field is not a number.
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
    throw new Error(`${other} is not supported: extract it, and deploy the directory`);
  // Servers answer with an HTML page on errors, some of them with status 200.
  const isPage = buffer.toString('latin1').trimStart().startsWith('<');
  const what = bytesRead === 0 ? ', but empty' : isPage ? ', but a web page' : '';
  throw new Error(
    `it is not a .tar, .tar.gz or .zip file${what || ' (to deploy a single file, put it into a directory)'}`,
  );
}
