import { mkdir, readdir, rename } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { removeDir, syncDir, unlessMissing, withDiskTimeout } from '@tserf/agent/experimental';
import { asideNameOf, type LeftFiles } from '../app/written-files.js';
import { bytesOf, findFiles } from './own-files.js';

/**
 * The directory `set-aside` of an app with `dir`, for files that tserf did not write and would
 * otherwise delete. Only the operator empties it.
 */
export class SetAside {
  readonly dir: string;
  /** The size of each directory in it, which is measured once. */
  readonly #sizes = new Map<string, Promise<number | undefined>>();

  constructor(appDir: string) {
    this.dir = join(appDir, 'set-aside');
  }

  /** Returns a path for files of a release. They may hold secrets, so only the agent can reach it. */
  async newPath(version: string): Promise<string> {
    await mkdir(this.dir, { recursive: true, mode: 0o700 });
    return join(this.dir, asideNameOf(version));
  }

  /**
   * Moves a whole directory here, which works even if another user owns the files in it.
   *
   * @param thinOut Deletes what need not be kept.
   */
  async add(version: string, source: string, thinOut?: (dir: string) => Promise<void>) {
    const path = await this.newPath(version);
    await rename(source, path);
    await syncDir(this.dir);
    await syncDir(dirname(source));
    await thinOut?.(path);
    this.#sizes.delete(path);
    return path;
  }

  async list(): Promise<LeftFiles[]> {
    const names = await unlessMissing(withDiskTimeout(this.dir, () => readdir(this.dir)));
    const left: LeftFiles[] = [];
    for (const dir of (names ?? []).sort().map((name) => join(this.dir, name))) {
      const size = this.#sizes.get(dir) ?? findFiles(dir, []).then(bytesOf, () => undefined);
      this.#sizes.set(dir, size);
      left.push({ dir, bytes: await size });
    }
    return left;
  }

  remove(): Promise<void> {
    return removeDir(this.dir);
  }
}

/** Lists the entries of a directory that neither are nor contain one of the `kept` paths. */
export async function pathsBeside(top: string, kept: ReadonlySet<string>): Promise<string[]> {
  const parents = new Set(['.']);
  for (const path of kept)
    for (let dir = dirname(path); !parents.has(dir); dir = dirname(dir)) parents.add(dir);
  const beside: string[] = [];
  for (const dir of kept.has('') ? [] : parents)
    for (const name of (await unlessMissing(readdir(join(top, dir)))) ?? []) {
      const path = join(dir, name);
      if (!kept.has(path) && !parents.has(path)) beside.push(join(top, path));
    }
  return beside;
}
