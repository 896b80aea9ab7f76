import { randomBytes } from 'node:crypto';
import { open, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { createMutex } from '@tserf/core/internal';
import { isDiskFull } from './disk-full.js';

const fileName = '.reserve';
const reserveBytes = 2 * 1_024 ** 2;

/** Space is released in pieces, because whatever has filled the disk may take it right away. */
const pieceBytes = 32 * 1_024;

/** One for each directory with a reserve, so that a hung disk doesn't block the others. */
const locks = new Map<string, ReturnType<typeof createMutex>>();

/**
 * Sets aside 2 MiB as the file `DIR/.reserve` for {@link withReservedSpace}, or replaces what has
 * been used. In a plugin's own directory, its state files of the kind `record` use it too.
 *
 * @returns False if the disk is full.
 */
export async function reserveSpace(dir: string): Promise<boolean> {
  try {
    await lockOf(dir)(() => fill(join(dir, fileName)));
    return true;
  } catch (error) {
    if (!isDiskFull(error)) throw error;
    return false;
  }
}

/**
 * Runs an idempotent write. While it fails because the disk is full, releases more of the space
 * that {@link reserveSpace} has set aside in `dir`, and tries again.
 */
export async function withReservedSpace<Result>(
  dir: string,
  write: () => Promise<Result>,
): Promise<Result> {
  for (let bytes = pieceBytes; ; bytes *= 2) {
    try {
      return await write();
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      const hasReleased = await lockOf(dir)(() => release(join(dir, fileName), bytes)).catch(
        () => false,
      );
      if (!hasReleased) throw error;
    }
  }
}

async function fill(path: string): Promise<void> {
  const file = await open(path, 'a', 0o600);
  try {
    let size = Math.min(reserveBytes, (await file.stat()).size);
    try {
      // A compressing file system would allocate nothing for zeros. The extra piece shows that the
      // disk has room besides the reserve.
      await file.appendFile(randomBytes(reserveBytes - size + pieceBytes));
      if (size < reserveBytes) await file.sync();
      size = reserveBytes;
    } finally {
      // Windows cannot truncate through a handle that was opened for appending.
      await truncate(path, size);
    }
  } finally {
    await file.close();
  }
}

async function release(path: string, bytes: number): Promise<boolean> {
  const file = await open(path, 'r+');
  try {
    const { size } = await file.stat();
    if (size === 0) return false;
    await file.truncate(Math.max(0, size - bytes));
    // A journaling file system reuses blocks only once their release is on disk.
    await file.sync();
    return true;
  } finally {
    await file.close();
  }
}

function lockOf(dir: string) {
  const lock = locks.get(dir) ?? createMutex();
  locks.set(dir, lock);
  return lock;
}
