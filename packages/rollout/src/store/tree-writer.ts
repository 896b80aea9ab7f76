import {
  chmodSync,
  closeSync,
  constants,
  copyFileSync,
  fchmodSync,
  futimesSync,
  lstatSync,
  mkdirSync,
  openSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { errorCode, systemErrorText } from '@tserf/agent/job';
import { chunksOf, type Entry, type FileEntry } from '../manifest/manifest.js';
import type { ChunkStore } from './chunk-store.js';
import { hasContent, readChunk, withRegularFile } from './tree-reader.js';

/**
 * Creates a manifest's entries on disk. It never uses hard links, because an app that writes to a
 * file in its own release would then modify that file in all releases.
 */
export class TreeWriter {
  readonly #store: ChunkStore;
  readonly #modified: Date;
  /** False once the file system has rejected a reflink. */
  #canClone = true;

  /** @param modifiedMs The modification time of all files, in milliseconds since the epoch. */
  constructor(store: ChunkStore, modifiedMs: number) {
    this.#store = store;
    this.#modified = new Date(modifiedMs);
  }

  /**
   * Creates an entry at a path that does not exist yet, ignoring the umask.
   *
   * @param twin A file that probably has the same content. It is verified, and any mismatched
   *   chunks are read from the store instead.
   * @throws {Error} With the entry's path and the system error's `code`.
   */
  write(entry: Entry, path: string, twin?: string): void {
    try {
      if (entry.type === 'link') symlinkSync(entry.target, path);
      else if (entry.type === 'directory') {
        mkdirSync(path);
        chmodSync(path, entry.mode);
      } else if (twin === undefined) this.#writeFile(entry, path, undefined);
      else if (!this.#clone(entry, path, twin))
        withRegularFile(twin, (source) => this.#writeFile(entry, path, source));
    } catch (cause) {
      const error = new Error(`cannot write ${entry.path}: ${systemErrorText(cause)}`, { cause });
      throw Object.assign(error, { code: errorCode(cause) });
    }
  }

  #writeFile(entry: FileEntry, path: string, source: number | undefined): void {
    const file = openSync(path, 'wx', 0o600);
    try {
      for (const [index, chunk] of chunksOf(entry).entries()) {
        const copied = source === undefined ? undefined : readChunk(source, index, chunk);
        writeFileSync(file, copied ?? this.#store.readSized(chunk));
      }
      fchmodSync(file, entry.mode);
      futimesSync(file, this.#modified, this.#modified);
    } finally {
      closeSync(file);
    }
  }

  /**
   * Tries to create a reflink, which is a copy-on-write clone of the twin. Returns false, leaving
   * nothing at the path, if that fails.
   */
  #clone(entry: FileEntry, path: string, twin: string): boolean {
    if (!this.#canClone) return false;
    try {
      // Only clone regular files, since copying a named pipe would block forever. Also require a
      // matching mode and owner, because a clone starts out with its twin's mode and may inherit
      // its owner.
      const stats = lstatSync(twin);
      const hasSameAccess =
        (stats.mode & 0o7777) === entry.mode && stats.uid === process.geteuid?.();
      if (!stats.isFile() || !hasSameAccess) return false;
    } catch {
      return false;
    }
    try {
      copyFileSync(twin, path, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE_FORCE);
    } catch (error) {
      if (errorCode(error) === 'EEXIST') throw error;
      this.#canClone = false;
      return false;
    }
    chmodSync(path, entry.mode);
    utimesSync(path, this.#modified, this.#modified);
    if (hasContent(path, entry)) return true;
    rmSync(path);
    return false;
  }
}
