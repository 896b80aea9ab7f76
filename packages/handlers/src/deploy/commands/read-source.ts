import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { mkdtemp, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { shortList, systemErrorText } from '@tserf/agent/experimental';
import { redactUrl } from '@tserf/agent/plugin';
import { CommandError } from '@tserf/command';
import type { ProgressBar } from '@tserf/command/terminal';
import { type FileSet, type ManifestLimits, readDirectory } from '@tserf/rollout/commands';
import { download, isUrl } from './download.js';

export interface SourceOptions {
  /** The expected SHA-256 of an archive, in hexadecimal. */
  readonly sha256: string | undefined;
  readonly keepsTopDir: boolean;
  readonly limits: ManifestLimits;
  readonly progress: ProgressBar;
  /** Shows a line to the user. */
  printNote(note: string): void;
}

/** Allowance for each entry's headers in an uncompressed archive. */
const headerBytes = 2_048;

/**
 * Reads the files of a release from a directory, an archive, or the URL of an archive.
 *
 * @throws {CommandError | ManifestError}
 */
export async function readSource(source: string, options: SourceOptions): Promise<FileSet> {
  const { sha256, keepsTopDir, limits, progress } = options;
  if (isUrl(source)) return readUrl(source, options);
  const stats = await stat(source).catch((error) => {
    throw new CommandError(`cannot read ${source}: ${systemErrorText(error)}`);
  });
  if (stats.isFile()) return readCheckedArchive(source, source, options);
  if (!stats.isDirectory()) throw new CommandError(`${source} is not a directory or an archive`);
  if (sha256 !== undefined || keepsTopDir)
    throw new CommandError(
      `-checksum and -keep-top-dir are for archives; ${source} is a directory`,
    );
  return readDirectory(source, limits, (fraction) => progress.show('reading files', fraction));
}

/** Returns a source that `readSource` has read, if it is a directory. */
export async function directoryOf(source: string): Promise<string | undefined> {
  return !isUrl(source) && (await stat(source)).isDirectory() ? source : undefined;
}

async function readUrl(url: string, options: SourceOptions): Promise<FileSet> {
  const { sha256, limits, progress } = options;
  const limitBytes = limits.maxBytes + headerBytes * limits.maxEntries;
  const dir = await mkdtemp(join(tmpdir(), 'tserf-download-'));
  try {
    const path = join(dir, 'archive');
    await download(url, path, { limitBytes, progress, isChecked: sha256 !== undefined });
    return await readCheckedArchive(path, redactUrl(url), options);
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}

async function readCheckedArchive(path: string, name: string, options: SourceOptions) {
  const { sha256, keepsTopDir, limits, progress, printNote } = options;
  if (sha256 !== undefined) {
    const hash = createHash('sha256');
    for await (const part of createReadStream(path)) hash.update(part);
    const actual = hash.digest('hex');
    if (actual !== sha256)
      throw new CommandError(`${name} has the checksum sha256:${actual}, not sha256:${sha256}`);
  }
  // Imported lazily, because deploying a directory needs neither archive library.
  const { readArchive } = await import('./archive/read-archive.js');
  const onProgress = (fraction: number) => progress.show('reading the archive', fraction);
  const { files, strippedDir, ignored, setuidFiles } = await readArchive(path, {
    name,
    keepsTopDir,
    limits,
    onProgress,
  });
  if (strippedDir !== undefined)
    printNote(`Stripped the top-level directory ${strippedDir}/ (to keep it, add -keep-top-dir)`);
  if (ignored.length > 0)
    printNote(`Left out what the archive's .tserfignore lists: ${shortList(ignored, 5)}`);
  if (setuidFiles.length > 0)
    printNote(`Dropped the setuid and setgid bits of ${shortList(setuidFiles, 5)}`);
  return files;
}
