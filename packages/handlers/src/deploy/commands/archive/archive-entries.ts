import { TserfError } from '@tserf/agent/plugin';
import {
  type ChunkSource,
  type Entry,
  guessMode,
  isMacMetadata,
  ManifestBudget,
  type ManifestLimits,
  manifestMode,
} from '@tserf/rollout/commands';
import type { FileContent } from './spool.js';

/** What archivers record on a system without file modes. */
const placeholderModes = [0, 0o666];

/**
 * Collects the entries of an archive. As during extraction, a later entry replaces an earlier one
 * with the same path.
 */
export class ArchiveEntries {
  /** The files that have lost a setuid or setgid bit. */
  readonly setuidFiles: string[] = [];
  readonly #chunks: ChunkSource;
  readonly #byPath = new Map<string, Entry>();
  readonly #budget: ManifestBudget;
  /** Whether the archive has an entry for `.`, such as the one that `tar -C build .` creates. */
  #hasRoot = false;

  constructor(limits: ManifestLimits, chunks: ChunkSource) {
    this.#chunks = chunks;
    this.#budget = new ManifestBudget(limits);
  }

  /** Call this before reading an entry, so that a decompression bomb is rejected early. */
  reserve(name: string, size: number): void {
    this.#budget.spend(name, size);
  }

  addFile(name: string, givenMode: number, content: FileContent): void {
    const path = pathOf(name);
    if (givenMode & 0o6000) this.setuidFiles.push(path);
    const mode = placeholderModes.includes(givenMode & 0o777)
      ? this.#guessMode(content)
      : givenMode;
    this.#add({ path, type: 'file', mode: manifestMode('file', mode), ...content });
  }

  addDirectory(name: string, givenMode: number): void {
    const path = pathOf(name);
    // Tools on Windows omit the permission to enter a directory, so grant it to all who may read it.
    const mode = givenMode & 0o777 ? givenMode | ((givenMode & 0o444) >> 2) : 0o755;
    if (path === '') this.#hasRoot = true;
    else this.#add({ path, type: 'directory', mode: manifestMode('directory', mode) });
  }

  addLink(name: string, target: string): void {
    this.#add({ path: pathOf(name), type: 'link', target });
  }

  /** Adds a hard link as a copy of the original file. */
  addHardLink(name: string, original: string): void {
    const entry = this.#byPath.get(pathOf(original));
    if (entry === undefined || entry.type === 'directory')
      throw new TserfError(
        'INVALID',
        `${name} is a hard link to ${original}, which is not a file in the archive`,
      );
    this.#add({ ...entry, path: pathOf(name) });
  }

  get all(): Entry[] {
    return [...this.#byPath.values()];
  }

  /**
   * The top-level directory that contains all other entries, if there is one. Undefined for an
   * archive with an entry for `.`, because such an archive was created from inside the release.
   */
  get topDir(): string | undefined {
    const [first = ''] = this.#byPath.keys();
    const [top = ''] = first.split('/');
    if (this.#hasRoot || top === '' || top === '..') return undefined;
    const isInside = ({ path, type }: Entry) =>
      path.startsWith(`${top}/`) || (path === top && type === 'directory');
    return this.all.every(isInside) ? top : undefined;
  }

  #guessMode({ sha256: [first] }: FileContent): number {
    return guessMode(first === undefined ? new Uint8Array() : this.#chunks.read(first));
  }

  #add(entry: Entry): void {
    if (!isMacMetadata(entry.path)) this.#byPath.set(entry.path, entry);
  }
}

/**
 * Removes `.` segments and repeated slashes. A path that escapes the release is left as is, for the
 * validator to reject.
 */
function pathOf(name: string): string {
  const path = name
    .split('/')
    .filter((part) => part !== '' && part !== '.')
    .join('/');
  return name.startsWith('/') ? `/${path}` : path;
}
