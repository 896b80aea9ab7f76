import {
  type Chunk,
  chunkBytes,
  comparePaths,
  type Entry,
  type FileEntry,
  type ManifestLimits,
  parentOf,
  sha256Of,
} from '../manifest/manifest.js';
import { chunkOf, encodeManifest, fileChunks } from '../manifest/pages.js';
import { type ValidManifest, validateManifest } from '../manifest/validate.js';

/** Provides the contents of files by chunk. */
export interface ChunkSource {
  /**
   * Returns the chunk with this hash.
   *
   * @throws {Error} If it has changed since it was hashed.
   */
  read(sha256: string): Uint8Array;
  /** Releases temporary files. */
  close?(): void;
}

/**
 * The files that a command uploads, consisting of a manifest and access to their contents. Create
 * one with {@link readDirectory} or {@link FileSet.of}.
 */
export class FileSet {
  /** The SHA-256 that identifies the manifest. This is what the operator signs. */
  readonly manifest: string;
  readonly contents: ValidManifest;
  /** The root, the pages, and the chunks of the files. */
  readonly chunks: readonly Chunk[];
  /** The paths that a `.tserfignore` asks for explicitly, with a line such as `!.env`. */
  readonly includedByName: ReadonlySet<string>;
  readonly #source: ChunkSource;
  /** The root and the pages, by hash. */
  readonly #own: ReadonlyMap<string, Uint8Array>;

  /**
   * Creates a file set from in-memory files, keyed by relative path.
   *
   * @param modeOf Returns a file's permission bits. Default: `0o644`.
   * @throws {ManifestError} If a path is invalid, or the files exceed the limits.
   * @example
   * ```ts
   * const files = FileSet.of(new Map([['flags.json', Buffer.from('{}')]]), session.limits);
   * ```
   */
  static of(
    files: ReadonlyMap<string, Uint8Array>,
    limits: ManifestLimits,
    modeOf: (path: string) => number = () => 0o644,
  ): FileSet {
    const chunks = new Map<string, Uint8Array>();
    const entries = [...files].map(([path, bytes]): FileEntry => {
      const sha256: string[] = [];
      for (let at = 0; at < bytes.length; at += chunkBytes) {
        const chunk = bytes.subarray(at, at + chunkBytes);
        const hash = sha256Of(chunk);
        chunks.set(hash, chunk);
        sha256.push(hash);
      }
      return { path, type: 'file', mode: modeOf(path), size: bytes.length, sha256 };
    });
    return new FileSet(entries, { read: (hash) => chunks.get(hash) as Uint8Array }, limits);
  }

  /**
   * @param entries The entries, in any order. Missing parent directories are added with mode 755.
   * @throws {ManifestError} If the entries do not form a valid manifest, or exceed the limits.
   */
  constructor(
    entries: readonly Entry[],
    source: ChunkSource,
    limits: ManifestLimits,
    includedByName: ReadonlySet<string> = new Set(),
  ) {
    const sorted = withParents(entries).sort((one, other) => comparePaths(one.path, other.path));
    this.contents = validateManifest(sorted, limits);
    const { root, pages } = encodeManifest(this.contents.entries);
    const own = [root, ...pages];
    this.manifest = sha256Of(root);
    this.chunks = [...own.map(chunkOf), ...fileChunks(this.contents.entries)];
    this.includedByName = includedByName;
    this.#source = source;
    this.#own = new Map(own.map((bytes) => [sha256Of(bytes), bytes]));
  }

  /**
   * Returns the chunk with this hash.
   *
   * @throws {Error} If its file has changed since it was hashed.
   */
  read(sha256: string): Uint8Array {
    return this.#own.get(sha256) ?? this.#source.read(sha256);
  }

  close(): void {
    this.#source.close?.();
  }
}

function withParents(entries: readonly Entry[]): Entry[] {
  const all = [...entries];
  const known = new Set(entries.map(({ path }) => path));
  for (const { path } of entries) {
    // Don't add parents for a path that escapes the tree, so that the validator reports the entry
    // itself rather than one of its parents.
    if (path.startsWith('/') || path.split('/').includes('..')) continue;
    for (let parent = parentOf(path); parent && !known.has(parent); parent = parentOf(parent)) {
      known.add(parent);
      all.push({ path: parent, type: 'directory', mode: 0o755 });
    }
  }
  return all;
}
