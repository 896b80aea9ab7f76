import type { Socket } from 'node:net';
import type { FileChange } from '../manifest/changes.js';
import type { ManifestSummary } from '../manifest/validate.js';
import type { StoredEntry } from '../store/jobs.js';
import type { Difference } from '../store/tree-reader.js';

/**
 * The files of one manifest in this node's store. All work happens in job threads. Call `fetch`
 * first, because the other methods reject if the data they need is missing. `summary`,
 * `digestOf`, `changesSince` and `verify` need only the file list.
 */
export interface Files {
  /** The SHA-256 that identifies the manifest. */
  readonly manifest: string;
  /**
   * Fetches and verifies any missing data from other members.
   *
   * @throws {Error} If the manifest is invalid or exceeds the plugin's limits, or no member can
   *   send it.
   */
  fetch(options: FetchOptions): Promise<void>;
  summary(): Promise<ManifestSummary>;
  /**
   * Reads all entries, including file contents, into memory. For more than a few megabytes, use
   * `install`.
   */
  read(): Promise<readonly StoredEntry[]>;
  /**
   * Reads one file. Resolves to undefined if the manifest has nothing at this path.
   *
   * @throws {TserfError} If the entry is a link or a directory, or larger than `limitBytes`.
   */
  readFile(path: string, limitBytes: number): Promise<Uint8Array | undefined>;
  /**
   * Hashes the names, modes and contents of a file, a link or a whole directory. Resolves to
   * undefined if the manifest has nothing at this path.
   */
  digestOf(path: string): Promise<string | undefined>;
  /**
   * Lists the changes since another manifest, or resolves to undefined if this node does not have
   * that manifest. If `manifest` is undefined, all files count as added.
   */
  changesSince(manifest: string | undefined): Promise<readonly FileChange[] | undefined>;
  /**
   * Writes the files to a new directory with mode 755, and syncs them to disk. Check
   * `externalLinks` in the `summary` first.
   */
  install(dir: string, options: InstallOptions): Promise<void>;
  /**
   * Writes the files to a pipe as a GNU tar archive, for a process that installs them as another
   * user. Leaves the pipe open. `only` limits the archive to some files and directories.
   */
  archive(
    pipe: Socket,
    options: Omit<InstallOptions, 'previous'> & { readonly only?: readonly string[] | undefined },
  ): Promise<void>;
  /** Compares a directory with the manifest. Extra files are ignored. */
  verify(dir: string, signal: AbortSignal): Promise<readonly Difference[]>;
  /** Fixes the differences found by `verify`, and syncs the result to disk. */
  repair(dir: string, differences: readonly Difference[], options: RepairOptions): Promise<void>;
}

/** Options for {@link Files.fetch}. */
export interface FetchOptions {
  /**
   * The members that have the content or are currently fetching it. If all nodes list them in the
   * same order, they form a distribution tree, so the first member, which should have the content,
   * only has to send it twice. If none of the listed members delivers, the content is fetched from
   * any other member that has it. If there is none and the first member is unreachable, the fetch
   * waits up to 40 seconds for it.
   */
  readonly from: readonly string[];
  /** Aborts the fetch. A later fetch resumes where it stopped. */
  readonly signal: AbortSignal;
  /** Fetches only the file list, not the contents. */
  readonly isListOnly?: boolean | undefined;
  /** Called with the fraction fetched so far, from 0 to 1. */
  readonly onProgress?: (fraction: number) => void;
}

/** Options for {@link Files.install}. */
export interface InstallOptions {
  /**
   * The modification time of all files, in milliseconds since the epoch. Pass the spec's `atMs`, so
   * that the time is the same on all nodes.
   */
  readonly modifiedMs: number;
  /**
   * An installed version from which to copy unchanged files, as reflinks if the file system
   * supports them. Each copy is verified.
   */
  readonly previous?: { readonly dir: string; readonly manifest: string } | undefined;
  readonly signal: AbortSignal;
  /** Called with the fraction installed so far, from 0 to 1. */
  readonly onProgress?: (fraction: number) => void;
}

/** Options for {@link Files.repair}. */
export interface RepairOptions extends Pick<InstallOptions, 'modifiedMs' | 'signal'> {
  /**
   * The directory that replaced files are moved to. They are not deleted, because they may contain
   * someone's data. The directory must be on the same file system, but need not exist.
   */
  readonly asideDir: string;
}
