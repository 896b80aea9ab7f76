import { closeSync, fsyncSync, openSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { errorCode } from './error-text.js';

/**
 * Windows and some network file systems cannot sync a directory, and a write-only directory cannot
 * be opened.
 */
const unsupportedCodes = ['EINVAL', 'ENOTSUP', 'EPERM', 'EISDIR', 'EACCES', 'EBADF'];

/**
 * Flushes a directory so that created, renamed and deleted entries survive a power failure. Rejects
 * if the disk reports an error.
 */
export async function syncDir(path: string): Promise<void> {
  try {
    const dir = await open(path, 'r');
    await dir.sync().finally(() => dir.close());
  } catch (error) {
    if (!unsupportedCodes.includes(errorCode(error) ?? '')) throw error;
  }
}

/** Synchronous version of `syncDir`, for use in jobs. */
export function syncDirSync(path: string): void {
  let dir: number | undefined;
  try {
    dir = openSync(path, 'r');
    fsyncSync(dir);
  } catch (error) {
    if (!unsupportedCodes.includes(errorCode(error) ?? '')) throw error;
  } finally {
    if (dir !== undefined) closeSync(dir);
  }
}
