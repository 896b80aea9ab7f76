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

interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/**
 * Replaces the content of a file, so that a reader sees the old or the new content and never a part, also after a power
 * failure. A symbolic link stays a link, and the file keeps its owner, group and mode. A new file gets `mode` and, when root
 * creates it, the owner of its directory. The file is written in place where it cannot be replaced, such as a file that is
 * mounted into a container.
 *
 * Rejects with the system's error. The old content is still there then, unless writing in place failed midway.
 */
export async function replaceFile(path: string, content: string, mode: number): Promise<void> {
  const target = await realpath(path).catch(() => path);
  const existing = await stat(target).catch(() => undefined);
  if (existing?.isDirectory()) throw Object.assign(new Error('is a directory'), { code: 'EISDIR' });
  const draft = `${target}.new`;
  try {
    await writeDraft(draft, content, existing?.mode ?? mode, existing ?? (await dirOwner(target)));
    await rename(draft, target);
    await syncDir(dirname(target));
  } catch (error) {
    await rm(draft, { force: true }).catch(() => undefined);
    if (existing === undefined || !isDirRefusal(error)) throw error;
    await writeFile(target, content, { flush: true });
  }
}

/** Rejects with the system's error if `replaceFile` could neither write the file in place nor replace it. */
export function checkReplaceable(path: string): Promise<void> {
  return access(path, constants.W_OK).catch(() => access(dirname(path), constants.W_OK));
}

/** Opens a file to append to it. A new file gets `mode` and, when root creates it, the owner of its directory. */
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

async function writeDraft(
  draft: string,
  content: string,
  mode: number,
  owner: Owner | undefined,
): Promise<void> {
  // A draft that a crash left behind has its own mode, or may be a link.
  await rm(draft, { force: true });
  const file = await open(draft, 'wx', 0o600);
  try {
    await setOwner(file, owner);
    await file.chmod(mode & 0o7777);
    await file.writeFile(content);
    await file.sync();
  } finally {
    await file.close();
  }
}

/** The owner of a new file: a service must be able to use what root creates in the service's directory. */
async function dirOwner(path: string): Promise<Owner | undefined> {
  return isRoot() ? stat(dirname(path)) : undefined;
}

async function setOwner(file: FileHandle, owner: Owner | undefined): Promise<void> {
  const own = await file.stat();
  if (owner === undefined || (own.uid === owner.uid && own.gid === owner.gid)) return;
  try {
    await file.chown(isRoot() ? owner.uid : own.uid, owner.gid);
  } catch (error) {
    // Only root may give a file away. A file that already belongs to this user is written in place, and keeps its group.
    if (own.uid === owner.uid) throw error;
  }
}

function isRoot(): boolean {
  return process.geteuid?.() === 0;
}

/** Some systems cannot open a directory. The new name then reaches the disk a little later. */
async function syncDir(path: string): Promise<void> {
  try {
    const dir = await open(path, 'r');
    await dir.sync().finally(() => dir.close());
  } catch {
    return;
  }
}

/** Systems answer like this where a file is mounted into a container, or where only the file itself may be written. */
export function isDirRefusal(error: unknown): boolean {
  return ['EACCES', 'EPERM', 'EBUSY', 'EXDEV', 'EROFS'].includes(errorCode(error) ?? '');
}
