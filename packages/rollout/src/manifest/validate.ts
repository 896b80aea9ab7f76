import { type ExternalLink, externalLinks } from './links.js';
import {
  chunkBytes,
  comparePaths,
  type Entry,
  isSha256,
  ManifestError,
  type ManifestLimits,
  manifestMode,
  parentOf,
} from './manifest.js';

/** The longest name that common file systems accept. */
const nameLimitBytes = 255;

/** Leaves room for the installation directory within Linux's 4,096-byte path limit. */
const pathLimitBytes = 3_072;

/** The longest link target that XFS and macOS accept. */
const targetLimitBytes = 1_023;

/** A summary of a valid manifest. */
export interface ManifestSummary {
  /** The number of files and links. */
  readonly fileCount: number;
  readonly sizeBytes: number;
  readonly externalLinks: readonly ExternalLink[];
}

export interface ValidManifest extends ManifestSummary {
  readonly entries: readonly Entry[];
}

/**
 * Validates the entries of an untrusted manifest. The CLI and every node run this same function. If
 * it passes, creating the entries in order in an empty directory writes nothing outside that
 * directory, and only `externalLinks` point out of it.
 *
 * @throws {ManifestError} Naming the first invalid entry.
 */
export function validateManifest(
  values: readonly unknown[],
  limits: ManifestLimits,
): ValidManifest {
  const entries: Entry[] = [];
  const directories = new Set(['']);
  const budget = new ManifestBudget(limits);
  let fileCount = 0;
  for (const value of values) {
    const entry = readEntry(value);
    const { path } = entry;
    budget.spend(path, entry.type === 'file' ? entry.size : 0);
    const previous = entries.at(-1)?.path;
    if (previous !== undefined && comparePaths(previous, path) >= 0)
      throw new ManifestError(`${path} is listed twice, or out of order`);
    if (!directories.has(parentOf(path)))
      throw new ManifestError(`${path} is inside ${parentOf(path)}, which is not a directory`);
    if (entry.type === 'directory') directories.add(path);
    else fileCount += 1;
    entries.push(entry);
  }
  if (fileCount === 0) throw new ManifestError('there are no files');
  return { entries, fileCount, sizeBytes: budget.sizeBytes, externalLinks: externalLinks(entries) };
}

/** Counts entries against a manifest's limits, so that a reader can stop early. */
export class ManifestBudget {
  sizeBytes = 0;
  readonly #limits: ManifestLimits;
  #entries = 0;

  constructor(limits: ManifestLimits) {
    this.#limits = limits;
  }

  /**
   * Counts one entry of `size` bytes.
   *
   * @throws {ManifestError} If it exceeds a limit.
   */
  spend(path: string, size: number): void {
    const { maxEntries, maxBytes } = this.#limits;
    this.#entries += 1;
    this.sizeBytes += size;
    if (this.#entries > maxEntries) throw this.#error(path, `${maxEntries} files and directories`);
    if (this.sizeBytes > maxBytes) throw this.sizeError(path);
  }

  /** The error for an entry that exceeds the size limit. */
  sizeError(path: string): ManifestError {
    return this.#error(path, `${this.#limits.maxBytes / 1_024 ** 2} MiB`);
  }

  #error(path: string, limit: string): ManifestError {
    const { hint } = this.#limits;
    return new ManifestError(`${path} exceeds the limit of ${limit}${hint ? ` (${hint})` : ''}`);
  }
}

/**
 * Validates a single entry in isolation.
 *
 * @throws {ManifestError} If it is invalid.
 */
export function readEntry(value: unknown): Entry {
  const { path, type, mode, size, sha256, target } = Object(value) as Record<string, unknown>;
  if (typeof path !== 'string') throw new ManifestError('an entry has no path');
  const invalid = (problem: string) => new ManifestError(`${path.slice(0, 300)} ${problem}`);
  const problem = pathProblem(path);
  if (problem !== undefined) throw invalid(problem);

  if (type === 'link') {
    if (typeof target !== 'string' || target === '' || !isStorable(target, targetLimitBytes))
      throw invalid('is a link with an empty, invalid or overlong target');
    return { path, type, target };
  }
  if (type !== 'file' && type !== 'directory') throw invalid('is not a file, directory or link');
  if (typeof mode !== 'number' || mode !== manifestMode(type, mode))
    throw invalid('has an invalid mode');
  if (type === 'directory') return { path, type, mode };
  if (typeof size !== 'number' || !Number.isSafeInteger(size) || size < 0)
    throw invalid('has an invalid size');
  if (!Array.isArray(sha256) || sha256.length !== Math.ceil(size / chunkBytes))
    throw invalid('has the wrong number of hashes');
  if (!sha256.every(isSha256)) throw invalid('has an invalid hash');
  return { path, type, mode, size, sha256 };
}

function pathProblem(path: string): string | undefined {
  // Windows also treats backslashes as separators.
  if (/^\/|(^|[/\\])\.\.([/\\]|$)/.test(path)) return 'is a path outside the directory';
  if (/(^|\/)\.?(\/|$)/.test(path)) return 'is not a normalized path';
  const isValid =
    isStorable(path, nameLimitBytes) ||
    (isStorable(path, pathLimitBytes) &&
      path.split('/').every((name) => Buffer.byteLength(name) <= nameLimitBytes));
  return isValid ? undefined : 'is too long, or is not valid UTF-8';
}

/**
 * Whether a name fits the limit and can be stored unambiguously. U+FFFD and unpaired surrogates are
 * rejected, because every unpaired surrogate is written as U+FFFD and invalid UTF-8 is read as
 * U+FFFD.
 */
function isStorable(text: string, limitBytes: number): boolean {
  return Buffer.byteLength(text) <= limitBytes && !/[\0\ufffd\p{Surrogate}]/u.test(text);
}
