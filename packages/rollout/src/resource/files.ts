import type { FileChange } from '../manifest/changes.js';
import type { ManifestSummary } from '../manifest/validate.js';
import type { StoredEntry } from '../store/jobs.js';
import type { Difference } from '../store/tree-reader.js';

/**
 * The files of one manifest, in this node's store. The work happens in job threads. All methods except `fetch` reject if it has not
 * brought what they need: `summary`, `changesSince` and `verify` need only the list.
 */
export interface Files {
  /** The SHA-256 that identifies the manifest. */
  readonly manifest: string;
  /**
   * Fetches what this node lacks from other members, and verifies it.
   *
   * @throws {Error} If the manifest is invalid or exceeds the plugin's limits, or no member can send it.
   */
  fetch(options: FetchOptions): Promise<void>;
  summary(): Promise<ManifestSummary>;
  /** All entries, with the content of the files in memory. Use `install` for more than a few megabytes. */
  read(): Promise<readonly StoredEntry[]>;
  /** What differs from another manifest; undefined if this node does not have that one. Without one, everything counts as added. */
  changesSince(manifest: string | undefined): Promise<readonly FileChange[] | undefined>;
  /** Writes the files into a new directory with mode 755, and syncs them to disk. Check the `externalLinks` of `summary` first. */
  install(dir: string, options: InstallOptions): Promise<void>;
  /** Compares a directory with the manifest. Additional files in it are not differences. */
  verify(dir: string, signal: AbortSignal): Promise<readonly Difference[]>;
  /** Corrects differences that `verify` has found, and syncs the result to disk. */
  repair(dir: string, differences: readonly Difference[], options: RepairOptions): Promise<void>;
}

export interface FetchOptions {
  /**
   * The members that have the content, or are fetching it right now. If all of them use the same order, they get it from each other, and
   * the first one, which should have it, sends it only twice. If none of them delivers, any other member that has it is used.
   */
  readonly from: readonly string[];
  /** Aborts the fetch. The next one resumes it. */
  readonly signal: AbortSignal;
  /** Fetches the list of the files, but not their content. */
  readonly isListOnly?: boolean | undefined;
  /** Called while files arrive, with a number from 0 to 1. */
  readonly onProgress?: (fraction: number) => void;
}

export interface InstallOptions {
  /** The modification time of all files, in milliseconds since the epoch. Pass the spec's `atMs`, so that all nodes agree. */
  readonly modifiedMs: number;
  /** An installed version to copy unchanged files from, as reflinks if the file system has them. Each copy is verified. */
  readonly previous?: { readonly dir: string; readonly manifest: string } | undefined;
  readonly signal: AbortSignal;
  /** Called with a number from 0 to 1. */
  readonly onProgress?: (fraction: number) => void;
}

export interface RepairOptions extends Pick<InstallOptions, 'modifiedMs' | 'signal'> {
  /** What is replaced is moved here, because it may be someone's data. It must be on the same file system, and need not exist. */
  readonly asideDir: string;
}
