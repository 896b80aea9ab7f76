import { mkdirSync } from 'node:fs';
import { writingTo } from '@tserf/agent/job';
import type { ReadEntry } from 'tar';
import { EntryWriter } from './entry-writer.js';
import type { ArchiveLimits } from './options.js';
import { readArchive } from './read-archive.js';

// These functions run in threads for long computations (`runJob`). So they need not let go of their thread, and an archive that is
// refused in the middle leaves nothing behind that still writes. They import little, because each thread loads its own copy.

export interface UnpackOptions {
  readonly archive: string;
  /** Created, and deleted when the archive is refused. */
  readonly dir: string;
  readonly limits: ArchiveLimits;
  /** Absolute paths outside of the directory to which links may lead. Default: none. */
  readonly links?: readonly string[];
}

/**
 * Unpacks a `.tar.gz` into a new directory. Modes are those of the archive, but at most 755.
 *
 * @throws {Error} when the archive is damaged, empty or too large, or has paths or links that lead out of the directory. The directory is deleted then
 */
export async function unpack(options: UnpackOptions): Promise<void> {
  const { archive, dir, limits, links = [] } = options;
  const { max_mib, max_files, timeout } = limits;
  const endMs = performance.now() + timeout;
  const writer = new EntryWriter(dir);
  let bytes = 0;
  let files = 0;
  const onProgress = () => {
    if (performance.now() > endMs)
      throw new Error(`timed out after ${timeout / 1_000}s (option unpack.timeout)`);
  };
  const onEntry = (entry: ReadEntry) => {
    onProgress();
    refuseSparse(entry);
    bytes += entry.size;
    files += 1;
    if (bytes > max_mib * 1_024 ** 2)
      throw new Error(`it has more than ${max_mib} MiB (option unpack.max_mib)`);
    if (files > max_files)
      throw new Error(`it has more than ${max_files} files (option unpack.max_files)`);
    if (isMacMetadata(entry)) entry.resume();
    else if (!entry.ignore) writer.write(entry);
  };
  const run = async () => {
    mkdirSync(dir, { recursive: true });
    await readArchive(archive, { onEntry, onProgress });
    if (files === 0) throw new Error('the archive contains no files');
    writer.finish(links);
  };
  try {
    await writingTo(dir, run());
  } catch (error) {
    writer.discard();
    throw error;
  }
}

/** The tar of macOS stores the extended attributes of `NAME` as a file `._NAME`, which an app would take for one of its own. */
function isMacMetadata({ path, type }: ReadEntry): boolean {
  return type === 'File' && /(^|\/)\._[^/]+$/.test(path);
}

/** The parser leaves out sparse files, or returns other content, without an error. The format `pax` shows them only by their path. */
function refuseSparse({ path, type }: ReadEntry): void {
  if (type === 'SparseFile' || /(^|\/)GNUSparseFile\.\d+\//.test(path))
    throw new Error(`${path} is a sparse file: create the archive without the option --sparse`);
}
