import {
  closeSync,
  constants,
  fstatSync,
  lstatSync,
  openSync,
  readlinkSync,
  readSync,
} from 'node:fs';
import {
  type Chunk,
  chunkBytes,
  chunksOf,
  type Entry,
  type FileEntry,
  sha256Of,
} from '../manifest/manifest.js';

/**
 * A mismatch between a path on disk and its manifest entry. The contents of a missing directory are
 * not reported separately.
 */
export interface Difference {
  readonly path: string;
  /**
   * `type` means that the path is the wrong kind of entry, such as a link where a directory should
   * be. `content` also covers a changed link target and an unreadable file.
   */
  readonly kind: 'missing' | 'type' | 'content' | 'mode';
}

const buffer = Buffer.allocUnsafeSlow(chunkBytes);

/** Returns how a path differs from its entry, or undefined if it matches. */
export function differenceAt(path: string, entry: Entry): Difference['kind'] | undefined {
  const stats = attempt(() => lstatSync(path));
  if (stats === undefined) return 'missing';
  if (entry.type === 'link') {
    if (!stats.isSymbolicLink()) return 'type';
    return attempt(() => readlinkSync(path)) === entry.target ? undefined : 'content';
  }
  if (entry.type === 'directory') {
    if (!stats.isDirectory()) return 'type';
    // Ignore the special bits, since a directory may inherit the setgid bit from its parent.
    return (stats.mode & 0o777) === entry.mode ? undefined : 'mode';
  }
  if (!stats.isFile()) return 'type';
  if (!hasContent(path, entry)) return 'content';
  return (stats.mode & 0o7777) === entry.mode ? undefined : 'mode';
}

export function hasContent(path: string, entry: FileEntry): boolean {
  return withRegularFile(
    path,
    (file, size) =>
      file !== undefined &&
      size === entry.size &&
      chunksOf(entry).every((chunk, index) => readChunk(file, index, chunk) !== undefined),
  );
}

/**
 * Calls `use` with the open file, or with undefined if the path is not a readable regular file.
 * This check is needed because an app could have replaced the file with something else, such as a
 * symlink or a pipe.
 */
export function withRegularFile<Result>(
  path: string,
  use: (file: number | undefined, size?: number) => Result,
): Result {
  const flags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
  const file = attempt(() => openSync(path, flags));
  if (file === undefined) return use(undefined);
  try {
    const stats = fstatSync(file);
    return stats.isFile() ? use(file, stats.size) : use(undefined);
  } finally {
    closeSync(file);
  }
}

/**
 * Reads the chunk at this index of a file, or returns undefined if its hash does not match. The
 * bytes are valid only until the next call.
 */
export function readChunk(file: number, index: number, chunk: Chunk): Buffer | undefined {
  const length = attempt(() => readSync(file, buffer, 0, chunk.size, index * chunkBytes));
  const bytes = buffer.subarray(0, length ?? 0);
  return sha256Of(bytes) === chunk.sha256 ? bytes : undefined;
}

/**
 * Returns undefined if `read` throws, because a file that cannot be read for any reason counts as
 * damaged.
 */
function attempt<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
