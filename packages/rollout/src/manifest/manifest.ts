// See docs/internals/protocol/content.md, "Manifests".

import { hash } from 'node:crypto';
import { TserfError } from '@tserf/agent/job';

/**
 * The size of the chunks in which files are hashed, stored and sent. A file's last chunk may be
 * shorter. A chunk must fit in a query reply, which is limited to 1 MiB.
 */
export const chunkBytes = 1_000_000;

/**
 * Only the owner (the agent) gets write access. The agent runs a release's scripts, so other users
 * must not be able to modify them, even though archives created on Windows mark all files as
 * world-writable.
 */
const allowedModes = 0o755;

/** A regular file in a manifest. */
export interface FileEntry {
  /** A relative path with forward slashes. */
  readonly path: string;
  readonly type: 'file';
  /** Permission bits: at most 755, and readable by the owner. */
  readonly mode: number;
  readonly size: number;
  /**
   * The hex SHA-256 of each chunk. For a file of up to 1 MB, this is just the file's hash. For an
   * empty file, the list is empty.
   */
  readonly sha256: readonly string[];
}

export interface DirectoryEntry {
  readonly path: string;
  readonly type: 'directory';
  /** Permission bits: at most 755, and at least 700. */
  readonly mode: number;
}

export interface LinkEntry {
  readonly path: string;
  readonly type: 'link';
  readonly target: string;
}

/** One entry of a manifest: a file, a directory or a symbolic link. */
export type Entry = FileEntry | DirectoryEntry | LinkEntry;

/** Size limits for a manifest. */
export interface ManifestLimits {
  /** Maximum number of files, directories and links. */
  readonly maxEntries: number;
  /** Maximum total size of all files. */
  readonly maxBytes: number;
  /** Appended to the error when a limit is exceeded, such as `see the option 'limits'`. */
  readonly hint?: string | undefined;
}

/** Up to `chunkBytes` of a file or manifest, identified by its hash. */
export interface Chunk {
  readonly sha256: string;
  readonly size: number;
}

/** Thrown when a manifest is invalid or too large. The message names the offending file. */
export class ManifestError extends TserfError {
  override readonly name = 'ManifestError';

  constructor(message: string, options?: ErrorOptions) {
    super('INVALID', message, options);
  }
}

/** Returns the SHA-256 hash of `content` as a hex string. */
export function sha256Of(content: string | Uint8Array): string {
  return hash('sha256', content);
}

export function isSha256(value: unknown): value is string {
  return typeof value === 'string' && /^[0-9a-f]{64}$/.test(value);
}

export function chunksOf({ sha256, size }: FileEntry): Chunk[] {
  return sha256.map((each, index) => ({
    sha256: each,
    size: Math.min(chunkBytes, size - index * chunkBytes),
  }));
}

/**
 * The sort order of a manifest. Slashes sort first, so a directory is immediately followed by its
 * contents.
 */
export function comparePaths(one: string, other: string): number {
  const length = Math.min(one.length, other.length);
  for (let at = 0; at < length; at += 1)
    if (one.charCodeAt(at) !== other.charCodeAt(at)) return rankAt(one, at) - rankAt(other, at);
  return one.length - other.length;
}

/** Returns the parent directory's path, or an empty string for a top-level entry. */
export function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf('/')));
}

/**
 * Returns the mode that a manifest records for these permission bits. It removes group and world
 * write access, and ensures that the agent can read and delete the entry.
 */
export function manifestMode(type: 'file' | 'directory', mode: number): number {
  return (mode & allowedModes) | (type === 'file' ? 0o400 : 0o700);
}

function rankAt(path: string, at: number): number {
  return path[at] === '/' ? -1 : path.charCodeAt(at);
}
