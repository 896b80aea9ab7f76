import {
  chmodSync,
  closeSync,
  existsSync,
  fchmodSync,
  futimesSync,
  linkSync,
  mkdirSync,
  openSync,
  realpathSync,
  rmSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, isAbsolute, join, relative, resolve, sep } from 'node:path';
import type { ReadEntry } from 'tar';

/** Only the agent may write: it runs the scripts of a release, and archives from Windows make all files writable for everybody. */
const keptModes = 0o755;

/**
 * Writes the entries of an archive into a new directory. Symbolic links come last, when all directories exist. So no path leads through a link,
 * and its text shows whether it stays inside. The library's own writer has to examine the disk for each entry, which takes much longer.
 */
export class EntryWriter {
  readonly #dir: string;
  /** The targets of symbolic links, by path. */
  readonly #links = new Map<string, string>();
  /** The directory of the last entry. It exists. */
  #parent = '';
  #file: number | undefined;

  constructor(dir: string) {
    this.#dir = dir;
  }

  /** @throws {Error} for a path out of the directory, and for special files such as devices */
  write(entry: ReadEntry): void {
    const { type, mode = 0o644, linkpath = '' } = entry;
    const path = this.#placeOf(entry.path);
    switch (type) {
      case 'File':
      case 'OldFile':
      case 'ContiguousFile':
        this.#makeRoom(path);
        this.#writeFile(path, mode & keptModes, entry);
        break;
      case 'Directory':
      case 'GNUDumpDir':
        mkdirSync(path, { recursive: true });
        // Its owner must be able to delete it later.
        chmodSync(path, (mode & keptModes) | 0o700);
        break;
      case 'Link':
        // tar packs a file that is named twice as a link to itself.
        if (this.#placeOf(linkpath) === path) break;
        this.#makeRoom(path);
        linkSync(this.#placeOf(linkpath), path);
        break;
      case 'SymbolicLink':
        this.#makeRoom(path);
        this.#links.set(path, linkpath);
        break;
      default:
        throw new Error(`${entry.path} is not a file, directory or link (${type})`);
    }
    entry.resume();
  }

  /** Creates the symbolic links. Throws if one leads out of the directory, except to the `allowed` paths. */
  finish(allowed: readonly string[]): void {
    for (const [path, target] of this.#links) symlinkSync(target, path);
    const places = [this.#dir, ...allowed].flatMap((activate) => [
      activate,
      realPath(activate) ?? activate,
    ]);
    for (const [path, target] of this.#links) checkLink(this.#dir, path, target, places);
  }

  /** Deletes the directory. */
  discard(): void {
    this.#closeFile();
    rmSync(this.#dir, { recursive: true, force: true });
  }

  #placeOf(path: string): string {
    if (isAbsolute(path) || path.split('/').includes('..'))
      throw new Error(`the archive has a path outside its directory: ${path}`);
    return resolve(this.#dir, path);
  }

  /** An entry replaces an earlier file with the same path, but never a directory. */
  #makeRoom(path: string): void {
    const parent = dirname(path);
    if (parent !== this.#parent) mkdirSync(parent, { recursive: true });
    this.#parent = parent;
    this.#links.delete(path);
    if (existsSync(path)) unlinkSync(path);
  }

  #writeFile(path: string, mode: number, entry: ReadEntry): void {
    const file = openSync(path, 'wx', 0o600);
    this.#file = file;
    entry.on('end', () => {
      // Unlike `open`, this ignores the umask of the agent.
      fchmodSync(file, mode);
      if (entry.mtime !== undefined) futimesSync(file, new Date(), entry.mtime);
      this.#closeFile();
    });
    entry.on('data', (bytes) => writeFileSync(file, bytes));
  }

  #closeFile(): void {
    const file = this.#file;
    this.#file = undefined;
    if (file !== undefined) closeSync(file);
  }
}

/** A link may lead through others, so its text alone does not say where it ends. */
function checkLink(dir: string, link: string, target: string, places: readonly string[]): void {
  const end = realPath(link);
  // The target does not exist yet. If its path has `..` behind a directory that may become a link, it cannot be checked.
  const isUnclear = end === undefined && /[^./][^/]*\/+(\.\/+)*\.\.(\/|$)/.test(target);
  const activate = end ?? resolve(dirname(link), target);
  if (!isUnclear && places.some((each) => `${activate}${sep}`.startsWith(join(each, sep)))) return;
  const name = relative(dir, link);
  const remedy = "the option 'links' can allow it";
  throw new Error(`the archive has a link outside its directory: ${name} → ${target} (${remedy})`);
}

/** Undefined when a link leads nowhere. */
function realPath(path: string): string | undefined {
  try {
    return realpathSync(path);
  } catch {
    return undefined;
  }
}
