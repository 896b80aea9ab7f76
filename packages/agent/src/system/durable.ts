// Helpers that make writes survive a power failure. For a single file, use `replaceFile`.

import { execFile } from 'node:child_process';
import { chmod, mkdir, open, readdir, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { errorCode, syncDir } from '@tserf/core/internal';

/** Up to this many files and directories, syncing each one is quick, even on a slow disk. */
const fewEntries = 50;

/**
 * Flushes everything under a directory so that it survives a power failure. On Linux it syncs the
 * whole file system, because one journal commit is much faster than one per file.
 *
 * @param entryCount The number of files and directories, if it is known. A small tree is synced file
 *   by file, which doesn't wait for the data of other programs.
 */
export async function syncTree(
  dir: string,
  signal: AbortSignal,
  entryCount = Number.POSITIVE_INFINITY,
): Promise<void> {
  const isLarge = entryCount > fewEntries;
  if (isLarge && process.platform === 'linux' && (await syncFileSystem(dir, signal))) return;
  await syncEach(dir, signal);
}

/**
 * Creates a directory and any missing parents with mode 755, regardless of the umask, and flushes
 * them to disk. Use it for directories that other users must be able to read. Resolves to the
 * directories that it created, outermost first.
 */
export async function createPublicDir(path: string): Promise<string[]> {
  const dir = resolve(path);
  const parents = (await isMissing(dirname(dir))) ? await createPublicDir(dirname(dir)) : [];
  try {
    await mkdir(dir);
  } catch (error) {
    if (errorCode(error) === 'EEXIST') return parents;
    throw error;
  }
  // Preserve the setgid bit if the directory has inherited it.
  await chmod(dir, ((await stat(dir)).mode & 0o2000) | 0o755);
  await syncDir(dir);
  await syncDir(dirname(dir));
  return [...parents, dir];
}

function isMissing(path: string): Promise<boolean> {
  return stat(path).then(
    () => false,
    (error) => errorCode(error) === 'ENOENT',
  );
}

/** Resolves to false if `sync -f` is not available. */
function syncFileSystem(dir: string, signal: AbortSignal): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const options = { signal, env: { ...process.env, LC_ALL: 'C' } };
    execFile('sync', ['-f', '--', dir], options, (error, _output, problem) => {
      // Fail instead of falling back to syncing each file. The kernel reports a failed write only
      // once, so the fallback would hide it.
      if (/Input\/output error|I\/O error|No space|quota/i.test(problem))
        reject(new Error(problem.trim()));
      else resolve(error === null);
    });
  });
}

async function syncEach(dir: string, signal: AbortSignal): Promise<void> {
  for (const entry of await readdir(dir, { withFileTypes: true })) {
    signal.throwIfAborted();
    const path = join(dir, entry.name);
    if (entry.isDirectory()) await syncEach(path, signal);
    else if (entry.isFile()) {
      const file = await open(path, process.platform === 'win32' ? 'r+' : 'r');
      await file.sync().finally(() => file.close());
    }
  }
  await syncDir(dir);
}
