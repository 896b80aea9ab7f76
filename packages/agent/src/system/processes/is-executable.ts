import { accessSync, constants } from 'node:fs';
import { join } from 'node:path';

/**
 * Whether a Unix system would find `file` and allow it to be executed. A name without a slash is
 * looked up in `path`.
 */
export function isExecutable(file: string, path = '/usr/bin:/bin'): boolean {
  const candidates = file.includes('/') ? [file] : path.split(':').map((dir) => join(dir, file));
  return candidates.some((candidate) => {
    try {
      accessSync(candidate, constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}
