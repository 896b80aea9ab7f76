import { randomUUID } from 'node:crypto';
import { access, readdir, readFile, readlink, rename, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import {
  createPublicDir,
  errorCode,
  reasonOf,
  removeDir,
  reserveSpace,
  shortList,
  syncDir,
  unlessMissing,
  withDiskFullContext,
  withDiskTimeout,
  withReservedSpace,
} from '@tserf/agent/experimental';
import { replaceFile, runCommand, TserfError } from '@tserf/agent/plugin';
import { pathsBeside, SetAside } from './set-aside.js';

/** These prefixes cannot collide with a version name. */
const draftPrefix = '.tserf-new-';
const trashPrefix = '.tserf-old-';

/** An empty file, which outlasts the loss of the agent's state. */
const secretsNote = 'had-secrets';

/** Earlier versions of tserf put the files that a repair has replaced among a release's notes. */
const replacedPrefix = 'replaced-';

const chmodLimitMs = 60_000;

/**
 * An app's directory. It contains `releases/VERSION` for each release, `.tserf/VERSION` for the
 * agent's metadata about that release, and `current`, a link to the running release. Every change
 * is atomic, and is durable by the time its promise resolves.
 */
export class ReleaseDirs {
  readonly current: string;
  readonly releasesDir: string;
  readonly sharedDir: string;
  readonly setAside: SetAside;
  readonly #dir: string;
  readonly #notesDir: string;
  /** Why directories could not be deleted, by path. */
  readonly #leftovers = new Map<string, string>();
  #isSwept = false;

  constructor(dir: string) {
    this.#dir = dir;
    this.#notesDir = join(dir, '.tserf');
    this.current = join(dir, 'current');
    this.releasesDir = join(dir, 'releases');
    this.sharedDir = join(dir, 'shared');
    this.setAside = new SetAside(dir);
  }

  pathOf(version: string): string {
    return join(this.releasesDir, version);
  }

  notesOf(version: string): string {
    return join(this.#notesDir, version);
  }

  exists(path: string): Promise<boolean> {
    return withDiskTimeout(this.#dir, () =>
      access(path).then(
        () => true,
        () => false,
      ),
    );
  }

  /** Whether `current` is missing or dangling. */
  async isEmpty(): Promise<boolean> {
    try {
      await withDiskTimeout(this.#dir, () => access(this.current));
      return false;
    } catch (error) {
      if (['ENOENT', 'ENOTDIR'].includes(errorCode(error) ?? '')) return true;
      throw error;
    }
  }

  /** The target of `current`. Undefined if it is missing or not a link. */
  async target(): Promise<string | undefined> {
    try {
      return await withDiskTimeout(this.#dir, () => readlink(this.current));
    } catch (error) {
      if (['ENOENT', 'ENOTDIR', 'EINVAL'].includes(errorCode(error) ?? '')) return undefined;
      throw error;
    }
  }

  /** Returns the manifest that a deploy installed as this version, or undefined if none did. */
  manifestOf(version: string): Promise<string | undefined> {
    const path = join(this.notesOf(version), 'manifest');
    return unlessMissing(withDiskTimeout(this.#dir, () => readFile(path, 'utf8')));
  }

  /** Whether a release has ever been selected with secrets. */
  hadSecrets(version: string): Promise<boolean> {
    return this.exists(join(this.notesOf(version), secretsNote));
  }

  async noteSecrets(version: string): Promise<void> {
    if (await this.hadSecrets(version)) return;
    await withReservedSpace(this.#notesDir, async () => {
      await createPublicDir(this.notesOf(version));
      await replaceFile(join(this.notesOf(version), secretsNote), '', 0o644);
    });
  }

  /** The names in `releases`, including those that other tools have created. */
  async names(): Promise<string[]> {
    return (await unlessMissing(withDiskTimeout(this.#dir, () => readdir(this.releasesDir)))) ?? [];
  }

  async create(): Promise<void> {
    try {
      await createPublicDir(this.releasesDir);
    } catch (cause) {
      if (errorCode(cause) !== 'EACCES') throw cause;
      throw new TserfError('MISCONFIGURED', `${this.#dir} must be owned by the agent's user`, {
        cause,
      });
    }
  }

  /** Calls `write` to create the directory under a temporary name, then renames it into place. */
  async add(
    version: string,
    manifest: string,
    write: (draft: string) => Promise<void>,
  ): Promise<void> {
    const draft = this.#newPath(draftPrefix);
    try {
      await write(draft);
      await withDiskFullContext(this.#dir, this.#noteManifest(version, manifest));
      // On some file systems, even the link back to the previous release needs free space.
      await reserveSpace(this.#notesDir);
      await rename(draft, this.pathOf(version));
    } catch (error) {
      // Delete the draft right away, because it may have filled the disk.
      await this.#delete(draft);
      throw error;
    }
    this.#leftovers.delete(this.pathOf(version));
    await syncDir(this.releasesDir);
  }

  /** Points `current` at a target, or removes it if the target is null. */
  async link(target: string | null): Promise<void> {
    if (target === null) await rm(this.current, { force: true });
    else {
      const next = this.#newPath(draftPrefix);
      await withReservedSpace(this.#notesDir, () => symlink(target, next));
      await withReservedSpace(this.#notesDir, () => rename(next, this.current));
    }
    await syncDir(this.#dir);
  }

  /**
   * Deletes a release. The directory is renamed first, so that a crash never leaves a partial
   * release under the original name. Anything that cannot be deleted is recorded as a leftover.
   *
   * @param kept The paths to set aside instead.
   * @returns Where they are, if there are any.
   */
  async remove(version: string, kept: ReadonlySet<string>): Promise<string | undefined> {
    const thinOut = async (dir: string) => {
      for (const path of await pathsBeside(dir, kept))
        await rm(path, { force: true }).catch(() => this.#delete(path));
    };
    let aside: string | undefined;
    if (kept.size > 0) aside = await this.setAside.add(version, this.pathOf(version), thinOut);
    else if (await this.exists(this.pathOf(version))) {
      const trash = this.#newPath(`${trashPrefix}${version}-`);
      try {
        await rename(this.pathOf(version), trash);
      } catch (error) {
        // For example, the directory is immutable or a mount point.
        this.#leftovers.set(this.pathOf(version), reasonOf(error));
        return undefined;
      }
      await syncDir(this.releasesDir);
      await this.#delete(trash);
    }
    await this.#removeNotes(version);
    return aside;
  }

  removeReserve(): Promise<void> {
    return rm(join(this.#notesDir, '.reserve'), { force: true });
  }

  async removeData(): Promise<void> {
    await removeDir(this.sharedDir);
    await this.setAside.remove();
  }

  /** Retries deleting whatever a crash or an earlier attempt left behind. */
  async sweep(): Promise<void> {
    for (const path of await this.#temporaryPaths()) await this.#delete(path);
    this.#isSwept = true;
  }

  /**
   * Returns a warning about old releases that could not be deleted, or undefined if there are none.
   */
  async leftovers(): Promise<string | undefined> {
    // Before the first sweep, no failures have been recorded yet, so look on disk for leftover
    // directories.
    const unswept = this.#isSwept ? [] : await this.#temporaryPaths();
    const paths = new Set([...this.#leftovers.keys(), ...unswept]);
    const present: string[] = [];
    for (const path of paths) if (await this.exists(path)) present.push(path);
    const [first] = present;
    if (first === undefined) return undefined;
    const reason = this.#leftovers.get(first);
    return `left over: ${shortList(present, 1)} (delete it as root)${reason ? `: ${reason}` : ''}`;
  }

  async #removeNotes(version: string): Promise<void> {
    const dir = this.notesOf(version);
    if (!(await this.exists(dir))) return;
    for (const name of await readdir(dir))
      if (name.startsWith(replacedPrefix))
        await this.setAside.add(`${version}-${name}`, join(dir, name));
    await this.#delete(dir);
  }

  async #noteManifest(version: string, manifest: string): Promise<void> {
    await createPublicDir(this.notesOf(version));
    await replaceFile(join(this.notesOf(version), 'manifest'), manifest, 0o644);
  }

  async #temporaryPaths(): Promise<string[]> {
    return (await this.names())
      .filter((name) => name.startsWith(draftPrefix) || name.startsWith(trashPrefix))
      .map((name) => join(this.releasesDir, name));
  }

  /**
   * Deletes a directory, or records it as a leftover. Never rejects. Retries after chmod, because
   * tools such as Go make their directories read-only. Files owned by other users still cannot be
   * deleted.
   */
  async #delete(path: string): Promise<void> {
    this.#leftovers.delete(path);
    const options = { signal: new AbortController().signal, timeoutMs: chmodLimitMs };
    await removeDir(path)
      .catch(async () => {
        await runCommand(['chmod', '-R', 'u+rwX', path], options).catch(reasonOf);
        await removeDir(path);
      })
      .catch((error) => this.#leftovers.set(path, reasonOf(error)));
  }

  #newPath(prefix: string): string {
    return join(this.releasesDir, `${prefix}${randomUUID().slice(0, 8)}`);
  }
}
