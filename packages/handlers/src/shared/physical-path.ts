import { realpath } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';

/** Resolves symbolic links in the part of the path that exists. On macOS, it also normalizes case. */
export function physicalPath(path: string): Promise<string> {
  return realpath(path).catch(async () =>
    path === dirname(path) ? path : join(await physicalPath(dirname(path)), basename(path)),
  );
}
