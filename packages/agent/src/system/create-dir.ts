import { existsSync, lstatSync, mkdirSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';

/**
 * Creates a directory and any missing parents.
 *
 * @throws {Error} If that fails, or if another user created part of the path inside a
 *   world-writable directory such as /tmp.
 */
export function createDir(path: string, mode?: number): void {
  try {
    mkdirSync(path, { recursive: true, mode });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    // With `recursive`, Node.js reports a read-only file system as a missing directory. Creating
    // just the first missing directory reveals the real error.
    let first = path;
    while (!existsSync(dirname(first))) first = dirname(first);
    mkdirSync(first, { mode });
    throw error;
  }
  refusePrepared(resolve(path));
}

/**
 * Whether an existing path belongs to another user and is in a world-writable directory such as
 * /tmp.
 */
export function isPlanted(path: string): boolean {
  // Node.js cannot determine the owner on Windows, where any user can create a directory in a
  // drive's root.
  if (process.platform === 'win32') return /^[a-z]:\\node_modules$/i.test(path);
  const { uid } = lstatSync(path);
  return uid !== 0 && uid !== process.geteuid?.() && (statSync(dirname(path)).mode & 0o002) !== 0;
}

/**
 * Rejects a directory that another user pre-created, because they could have planted a key or
 * symlink in it.
 */
function refusePrepared(path: string): void {
  for (let part = path; part !== dirname(part); part = dirname(part)) {
    if (isPlanted(part))
      throw new Error(
        `${part} belongs to another user, and any user could have created it (remove it, or choose another directory)`,
      );
  }
}
