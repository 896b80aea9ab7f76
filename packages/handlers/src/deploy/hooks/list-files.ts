// Runs in a job thread (`runJob`). On the main thread, a disk that dies during the walk would tie up
// the threads that Node.js uses for all other disks too.

import { lstatSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { errorCode } from '@tserf/agent/job';

export interface FileStats {
  readonly size: number;
  readonly mtimeMs: number;
  readonly ctimeMs: number;
}

/** By path. A directory that the agent may not read is listed as `unreadable`. */
export type FoundFiles = ReadonlyMap<string, FileStats | 'unreadable'>;

interface Walk {
  readonly top: string;
  /** A path that matches one of these is left out, with everything below it. */
  readonly skipped: readonly RegExp[];
}

/** Lists the regular files under a directory, without following links. */
export function listFiles({ top, skipped }: Walk): FoundFiles {
  const found = new Map<string, FileStats | 'unreadable'>();

  function visit(path: string, examine: (path: string) => void): void {
    try {
      examine(path);
    } catch (error) {
      // The app may delete a path meanwhile. A name that isn't UTF-8 only seems to be gone.
      const code = errorCode(error);
      if (code === 'EACCES' || (code === 'ENOENT' && path.includes('\uFFFD')))
        found.set(path, 'unreadable');
      else if (code !== 'ENOENT' && code !== 'ENOTDIR') throw error;
    }
  }
  function addDir(dir: string): void {
    for (const entry of readdirSync(join(top, dir), { withFileTypes: true })) {
      const path = dir === '' ? entry.name : `${dir}/${entry.name}`;
      if (skipped.some((regex) => regex.test(path))) continue;
      if (entry.isDirectory()) visit(path, addDir);
      else if (entry.isFile()) visit(path, addFile);
    }
  }
  function addFile(path: string): void {
    const { size, mtimeMs, ctimeMs } = lstatSync(join(top, path));
    found.set(path, { size, mtimeMs, ctimeMs });
  }

  visit('', addDir);
  return found;
}
