import {
  access,
  constants,
  type FileHandle,
  open,
  realpath,
  rename,
  rm,
  stat,
  writeFile,
} from 'node:fs/promises';
import { dirname } from 'node:path';
import { errorCode } from './error-text.js';
import { syncDir } from './sync-dir.js';

interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/**
 * Replaces the contents of a file atomically and durably, so that readers never see a partial file,
 * even after a power failure. Symbolic links are preserved, as are the file's owner, group and
 * mode. A new file gets `mode` and, if root creates it, the owner of its directory. A file that
 * can't be replaced, such as one that is bind-mounted into a container, is written in place.
 *
 * Rejects with the system error. The old contents are then intact, unless an in-place write failed
 * midway or the disk failed to flush the directory.
 */
export async function replaceFile(path: string, content: string, mode: number): Promise<void> {
  const target = await realpath(path).catch(() => path);
  const existing = await stat(target).catch(() => undefined);
  if (existing?.isDirectory()) throw Object.assign(new Error('is a directory'), { code: 'EISDIR' });
  const tempPath = `${target}.new`;
  try {
    await writeTempFile(
      tempPath,
      content,
      existing?.mode ?? mode,
      existing ?? (await dirOwner(target)),
    );
    await rename(tempPath, target);
    await syncDir(dirname(target));
  } catch (error) {
    await rm(tempPath, { force: true }).catch(() => undefined);
    if (existing === undefined || !isDirRefusal(error)) throw error;
    await writeFile(target, content, { flush: true });
  }
}

/**
 * Rejects with the system error if `replaceFile` would be unable to replace the file or write it in
 * place.
 */
export function checkReplaceable(path: string): Promise<void> {
  return access(path, constants.W_OK).catch(() => access(dirname(path), constants.W_OK));
}

/**
 * Opens a file for appending. A new file gets `mode` and, if root creates it, the owner of its
 * directory.
 */
export async function openToAppend(path: string, mode: number): Promise<FileHandle> {
  try {
    const file = await open(path, 'ax+', mode);
    await setOwner(file, await dirOwner(path));
    return file;
  } catch (error) {
    if (errorCode(error) !== 'EEXIST') throw error;
    return open(path, 'a+', mode);
  }
}

async function writeTempFile(
  tempPath: string,
  content: string,
  mode: number,
  owner: Owner | undefined,
): Promise<void> {
  // A temporary file left over from a crash may have the wrong mode or be a symlink.
  await rm(tempPath, { force: true });
  const file = await open(tempPath, 'wx', 0o600);
  try {
    await setOwner(file, owner);
    await file.chmod(mode & 0o7777);
    await file.writeFile(content);
    await file.sync();
  } finally {
    await file.close();
  }
}

/**
 * Returns the owner for a new file. A service must be able to use the files that root creates in
 * its directory.
 */
async function dirOwner(path: string): Promise<Owner | undefined> {
  return isRoot() ? stat(dirname(path)) : undefined;
}

async function setOwner(file: FileHandle, owner: Owner | undefined): Promise<void> {
  const own = await file.stat();
  if (owner === undefined || (own.uid === owner.uid && own.gid === owner.gid)) return;
  try {
    await file.chown(isRoot() ? owner.uid : own.uid, owner.gid);
  } catch (error) {
    // Only root can change a file's owner, so ignore the error if the file belongs to another user.
    // If it belongs to this user, rethrow so that the caller falls back to writing in place, which
    // preserves the file's group.
    if (own.uid === owner.uid) throw error;
  }
}

function isRoot(): boolean {
  return process.geteuid?.() === 0;
}

/**
 * Whether the error is typical of a bind-mounted file, or of a writable file in a read-only
 * directory.
 */
export function isDirRefusal(error: unknown): boolean {
  return ['EACCES', 'EPERM', 'EBUSY', 'EXDEV', 'EROFS'].includes(errorCode(error) ?? '');
}
