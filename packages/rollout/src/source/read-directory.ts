import {
  closeSync,
  fstatSync,
  lstatSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  readSync,
  type Stats,
  statSync,
} from 'node:fs';
import { join, sep } from 'node:path';
import { errorCode, systemErrorText } from '@tserf/agent/experimental';
import {
  chunkBytes,
  type Entry,
  type FileEntry,
  ManifestError,
  type ManifestLimits,
  manifestMode,
  sha256Of,
} from '../manifest/manifest.js';
import { ManifestBudget } from '../manifest/validate.js';
import { type ChunkSource, FileSet } from './file-set.js';
import { guessMode } from './guess-mode.js';
import { IgnoreRules, ignoreFile, isNeverSent, refuseIgnoreFile } from './ignore-rules.js';

interface Found {
  readonly path: string;
  readonly stats: Stats;
  readonly isIncludedByName: boolean;
}

/**
 * Scans and hashes a directory. Symbolic links are not followed. A `.tserfignore` file in any
 * directory works like a `.gitignore`. `.git` and macOS's metadata files are always skipped.
 *
 * It uses synchronous I/O, which is several times faster for small files, so only call it from CLI
 * commands.
 *
 * @param onProgress Called with the fraction hashed so far, from 0 to 1.
 * @throws {ManifestError} If a file is unreadable, changes while being read, is a special file, or
 *   exceeds the limits.
 */
export function readDirectory(
  dir: string,
  limits: ManifestLimits,
  onProgress?: (fraction: number) => void,
): FileSet {
  const budget = new ManifestBudget(limits);
  const found: Found[] = [];
  for (const each of walk(dir, '', new IgnoreRules())) {
    budget.spend(each.path, each.stats.isFile() ? each.stats.size : 0);
    found.push(each);
  }
  const source = new DirectorySource(dir);
  let doneBytes = 0;
  const onBytes = (count: number) => {
    doneBytes += count;
    onProgress?.(doneBytes / budget.sizeBytes);
  };
  const entries = found.map(({ path, stats }): Entry => {
    if (stats.isFile()) return reading(dir, path, () => source.add(path, stats, onBytes));
    if (stats.isDirectory())
      return { path, type: 'directory', mode: isWindows ? 0o755 : directoryMode(stats) };
    if (!stats.isSymbolicLink())
      throw new ManifestError(
        `${join(dir, path)} is not a file, directory or link (to skip it, list it in ${ignoreFile})`,
      );
    const target = reading(dir, path, (link) => readlinkSync(link));
    return { path, type: 'link', target: target.replaceAll(sep, '/') };
  });
  const named = found.filter((each) => each.isIncludedByName).map(({ path }) => path);
  return new FileSet(entries, source, limits, new Set(named));
}

const isWindows = process.platform === 'win32';

function directoryMode({ mode }: Stats): number {
  return manifestMode('directory', mode);
}

function* walk(dir: string, prefix: string, outer: IgnoreRules): Generator<Found> {
  const names = reading(dir, prefix, (path) => readdirSync(path));
  const readOwn = () =>
    reading(dir, prefix + ignoreFile, (path) => {
      const stats = statSync(path);
      return stats.isFile() && stats.size <= chunkBytes ? readFileSync(path) : undefined;
    }) ?? refuseIgnoreFile(prefix + ignoreFile);
  const rules = names.includes(ignoreFile) ? outer.with(prefix, readOwn()) : outer;
  for (const name of names) {
    const path = prefix + name;
    if (isNeverSent(path)) continue;
    if (name.includes('\ufffd') && !rules.ignores(path))
      throw new ManifestError(`the name of ${join(dir, path)} is not valid UTF-8`);
    const stats = reading(dir, path, (file) => lstatSync(file, { throwIfNoEntry: false }));
    if (rules.ignores(stats?.isDirectory() ? `${path}/` : path)) continue;
    if (stats === undefined) throw changedError(dir, path);
    yield { path, stats, isIncludedByName: rules.includesByName(path) };
    if (stats.isDirectory()) yield* walk(dir, `${path}/`, rules.inside(`${path}/`));
  }
}

/** Records the location of each chunk, and rereads it when it is needed for upload. */
class DirectorySource implements ChunkSource {
  readonly #dir: string;
  readonly #locations = new Map<string, { path: string; offset: number; size: number }>();
  readonly #buffer = Buffer.allocUnsafeSlow(chunkBytes);

  constructor(dir: string) {
    this.#dir = dir;
  }

  add(path: string, listed: Stats, onBytes: (count: number) => void): FileEntry {
    const { size } = listed;
    const sha256: string[] = [];
    let mode = isWindows ? 0o644 : listed.mode;
    const file = openSync(join(this.#dir, path), 'r');
    try {
      for (let offset = 0; offset < size; offset += chunkBytes) {
        const chunk = this.#buffer.subarray(0, Math.min(chunkBytes, size - offset));
        if (readSync(file, chunk, 0, chunk.length, offset) < chunk.length)
          throw changedError(this.#dir, path);
        if (isWindows && offset === 0) mode = guessMode(chunk);
        const hash = sha256Of(chunk);
        this.#locations.set(hash, { path, offset, size: chunk.length });
        sha256.push(hash);
        onBytes(chunk.length);
      }
      const now = fstatSync(file);
      if (now.size !== size || now.mtimeMs !== listed.mtimeMs) throw changedError(this.#dir, path);
    } finally {
      closeSync(file);
    }
    return { path, type: 'file', mode: manifestMode('file', mode), size, sha256 };
  }

  read(sha256: string): Uint8Array {
    const { path = '', offset = 0, size = 0 } = this.#locations.get(sha256) ?? {};
    const chunk = Buffer.allocUnsafe(size);
    reading(this.#dir, path, (absolute) => {
      const file = openSync(absolute, 'r');
      try {
        readSync(file, chunk, 0, size, offset);
      } finally {
        closeSync(file);
      }
    });
    if (sha256Of(chunk) !== sha256) throw changedError(this.#dir, path);
    return chunk;
  }
}

function reading<Result>(dir: string, path: string, read: (absolute: string) => Result): Result {
  try {
    return read(join(dir, path));
  } catch (cause) {
    if (cause instanceof ManifestError || errorCode(cause) === undefined) throw cause;
    throw new ManifestError(`cannot read ${join(dir, path)}: ${systemErrorText(cause)}`, { cause });
  }
}

function changedError(dir: string, path: string): ManifestError {
  return new ManifestError(
    `${join(dir, path)} changed while it was being read (wait until the build has finished, or list it in ${ignoreFile})`,
  );
}
