import { readFileSync } from 'node:fs';
import { constants, copyFile, mkdir, readdir, readFile, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { errorCode, replaceFile, syncDir } from '@tserf/core/internal';
import { withDiskFullContext } from '../system/disk-full.js';
import { withReservedSpace } from '../system/disk-reserve.js';

/** Where state files are stored: on disk, or in a simulation's memory. */
export interface StateStorage {
  /** Returns the names of the files in a directory, which need not exist. */
  list(dir: string): Promise<readonly string[]>;
  /** Resolves to undefined if the file doesn't exist. */
  read(path: string): Promise<string | undefined>;
  readSync(path: string): string | undefined;
  /** Replaces a file atomically and durably, or deletes it if `text` is undefined. */
  write(path: string, text: string | undefined, mode: number): Promise<void>;
  /** Like `write`, but may use reserved space, which is too scarce for caches. Default: `write`. */
  readonly writeRecord?: StateStorage['write'];
  /** Preserves a file that is about to be replaced, as `PATH.unreadable-TIME`. */
  keep(path: string): Promise<void>;
}

export const diskStorage: StateStorage = {
  list: (dir) =>
    readdir(dir).catch((error) => {
      if (errorCode(error) !== 'ENOENT') throw error;
      return [];
    }),
  read: (path) => readFile(path, 'utf8').catch(unlessMissing),
  readSync(path) {
    try {
      return readFileSync(path, 'utf8');
    } catch (error) {
      return unlessMissing(error);
    }
  },
  async write(path, text, mode) {
    const dir = dirname(path);
    if (text === undefined) return rm(path).then(() => syncDir(dir), unlessMissing);
    const created = await withDiskFullContext(dir, mkdir(dir, { recursive: true, mode: 0o700 }));
    if (created !== undefined) await syncDir(dirname(created));
    await withDiskFullContext(dir, replaceFile(path, text, mode));
  },
  async keep(path) {
    const kept = `${path}.unreadable-${Date.now()}`;
    // Prefer a copy. If the next write fails after a move, the missing file will read as empty.
    const canBeCopied = await readFile(path).then(
      () => true,
      () => false,
    );
    if (canBeCopied) await copyFile(path, kept, constants.COPYFILE_EXCL);
    else await rename(path, kept).catch(unlessMissing);
  },
};

/** Returns a plugin's storage, whose records may use the space reserved in its directory. */
export function pluginStorage(dirOf: () => string): StateStorage {
  return {
    ...diskStorage,
    writeRecord: (...file) => withReservedSpace(dirOf(), () => diskStorage.write(...file)),
  };
}

function unlessMissing(error: unknown): undefined {
  if (errorCode(error) !== 'ENOENT' && errorCode(error) !== 'ENOTDIR') throw error;
  return undefined;
}
