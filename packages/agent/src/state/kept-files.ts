import { createHash } from 'node:crypto';
import { mkdir, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join, parse, resolve } from 'node:path';
import { replaceFile, syncDir, systemErrorText, unlessMissing } from '@tserf/core/internal';
import { TserfError } from '../system/tserf-error.js';

/** A file's content, permission bits and owner. */
export interface FileOnDisk {
  readonly content: Buffer;
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
}

/** An `original` existed before tserf wrote to its path. An `edit` was made by someone else since. */
type KeptKind = 'original' | 'edit';

/** How many edits are kept of each file. Originals stay until the operator removes them. */
const editsLimit = 10;

/**
 * Keeps copies of the files that tserf replaces or deletes, but has not written. Those of
 * `/etc/a.conf` are `kept/etc/a.conf/original.1`, `edit.1`, `edit.2` and so on, and only the current
 * user can read them. Calls for the same file must not overlap.
 */
export class KeptFiles {
  readonly #host: { readonly dir: string };
  readonly #report: (text: string) => void;
  /** By path, what `noteWritten` was told, whether or not it could save it. */
  readonly #written = new Map<string, readonly string[]>();

  /**
   * @param host Its `dir` is read only when needed, because that creates a plugin's directory.
   * @param report Tells the operator where a new copy is.
   */
  constructor(host: { readonly dir: string }, report: (text: string) => void) {
    this.#host = host;
    this.#report = report;
  }

  get dir(): string {
    return join(this.#host.dir, 'kept');
  }

  /**
   * Call this before changing a file that has no other record of who wrote it. It keeps a copy, unless
   * an earlier call has announced that content.
   *
   * @param next What the caller may write now.
   * @throws {TserfError} If the file must not be changed, because there is no copy.
   */
  async beforeChange(
    path: string,
    found: FileOnDisk | undefined,
    next: readonly (string | Uint8Array)[],
  ): Promise<void> {
    const written = await this.written(path);
    const own = next.map(hashOf);
    if (found !== undefined) {
      const hash = hashOf(found.content);
      if (!own.includes(hash) && !written?.includes(hash))
        await this.keep(path, found, written === undefined ? 'original' : 'edit');
      // The change may fail, or be undone.
      own.push(hash);
    }
    if (own.join() !== written?.join()) await this.noteWritten(path, own);
  }

  /**
   * Copies a file durably, unless that would repeat a copy, and resolves to the copy's path.
   *
   * @throws {TserfError} If it can't.
   */
  async keep(path: string, file: FileOnDisk, kind: KeptKind): Promise<string> {
    try {
      const originals = await this.#list(path, 'original');
      const edits = await this.#list(path, 'edit');
      // The newest original is the one that is restored, so an older one doesn't count for it.
      const earlier = kind === 'original' ? originals.slice(-1) : [...originals, ...edits];
      const same = await findAsync(earlier, async (copy) =>
        file.content.equals(await readFile(copy)),
      );
      const last = (kind === 'original' ? originals : edits).at(-1);
      const copy = same ?? join(this.#dirOf(path), `${kind}.${numberOf(last) + 1}`);
      await this.#createDir(dirname(copy));
      if (kind === 'original') await writeNew(accessFileOf(copy), formatAccess(file));
      if (same !== undefined) return same;
      await writeNew(copy, file.content);
      if (kind === 'edit') for (const old of edits.slice(0, 1 - editsLimit)) await rm(old);
      this.#report(`kept the ${kind === 'edit' ? 'edited' : 'original'} ${path} as ${copy}`);
      return copy;
    } catch (cause) {
      const problem = `cannot keep a copy of ${path} in the data directory: ${systemErrorText(cause)}`;
      throw new TserfError('FAILED', problem, { cause });
    }
  }

  /** Reads the newest original of a file, with the mode and owner that it had. */
  async original(path: string): Promise<FileOnDisk | undefined> {
    const copy = (await this.#list(path, 'original')).at(-1);
    if (copy === undefined) return undefined;
    const access = parseAccess(await unlessMissing(readFile(accessFileOf(copy), 'utf8')));
    const { mode, uid, gid } = access ?? (await stat(copy));
    return { content: await readFile(copy), mode: mode & 0o7777, uid, gid };
  }

  /** The SHA-256 hashes from the last `noteWritten`. Without a readable record, there are none. */
  async written(path: string): Promise<readonly string[] | undefined> {
    try {
      return this.#written.get(path) ?? (await readFile(this.#recordOf(path), 'utf8')).split('\n');
    } catch {
      // At worst, this leads to a copy that nobody needs.
      return undefined;
    }
  }

  /** Records which contents of a file need no copy. A full disk doesn't make it fail. */
  async noteWritten(path: string, hashes: readonly string[]): Promise<void> {
    this.#written.set(path, hashes);
    try {
      await mkdir(dirname(this.#recordOf(path)), { recursive: true, mode: 0o700 });
      await replaceFile(this.#recordOf(path), hashes.join('\n'), 0o600);
    } catch {
      // After a restart, this too leads to a copy that nobody needs.
    }
  }

  /** Returns the paths of a file's copies, oldest first. */
  async #list(path: string, kind: KeptKind): Promise<string[]> {
    const dir = this.#dirOf(path);
    const names = (await unlessMissing(readdir(dir))) ?? [];
    return names
      .filter((name) => new RegExp(`^${kind}\\.\\d+$`).test(name))
      .sort((one, other) => numberOf(one) - numberOf(other))
      .map((name) => join(dir, name));
  }

  async #createDir(dir: string): Promise<void> {
    const first = await mkdir(dir, { recursive: true, mode: 0o700 });
    if (first === undefined) return;
    for (let each = dir; each.length >= first.length; each = dirname(each))
      await syncDir(dirname(each));
  }

  #dirOf(path: string): string {
    const absolute = resolve(path);
    const { root } = parse(absolute);
    // On Windows, the root names a drive.
    return join(this.dir, root.replace(/\W/g, ''), absolute.slice(root.length));
  }

  #recordOf(path: string): string {
    return join(this.#host.dir, 'written', hashOf(resolve(path)));
  }
}

/** Reads a file, following links. Resolves to undefined if it does not exist. */
export async function readFileOnDisk(path: string): Promise<FileOnDisk | undefined> {
  const stats = await unlessMissing(stat(path));
  if (stats?.isFile() === false) throw new TserfError('MISCONFIGURED', `${path} is not a file`);
  const content = stats && (await unlessMissing(readFile(path)));
  return content && stats && { content, mode: stats.mode & 0o7777, uid: stats.uid, gid: stats.gid };
}

/** A crash leaves no partial copy. */
async function writeNew(path: string, content: string | Uint8Array): Promise<void> {
  const draft = join(dirname(path), '.draft');
  try {
    await writeFile(draft, content, { mode: 0o600, flush: true });
    await rename(draft, path);
    await syncDir(dirname(path));
  } finally {
    await rm(draft, { force: true });
  }
}

/** The copy itself can't have the original's mode and owner, because it is private. */
const accessFileOf = (copy: string) => `${copy}.access`;

const formatAccess = ({ mode, uid, gid }: FileOnDisk) => `${mode.toString(8)} ${uid}:${gid}\n`;

function parseAccess(text = ''): Omit<FileOnDisk, 'content'> | undefined {
  const [, mode, uid, gid] = /^([0-7]+) (\d+):(\d+)$/.exec(text.trim()) ?? [];
  if (mode === undefined) return undefined;
  return { mode: Number.parseInt(mode, 8), uid: Number(uid), gid: Number(gid) };
}

const numberOf = (copy = '.0') => Number(copy.slice(copy.lastIndexOf('.') + 1));

const hashOf = (content: string | Uint8Array) => createHash('sha256').update(content).digest('hex');

async function findAsync(paths: readonly string[], isWanted: (path: string) => Promise<boolean>) {
  for (const path of paths) if (await isWanted(path)) return path;
  return undefined;
}
