// See docs/internals/protocol/content.md, "Manifests".

import { hash } from 'node:crypto';

/** Files are hashed, stored and sent in chunks of this size; the last one is shorter. A reply to a query may have 1 MiB. */
export const chunkBytes = 1_000_000;

/** Only the agent may write: it runs the scripts of a release, and archives from Windows make all files writable for everybody. */
const allowedModes = 0o755;

export interface FileEntry {
  /** Relative, with slashes. */
  readonly path: string;
  readonly type: 'file';
  /** Permission bits: at most 755, and readable by the owner. */
  readonly mode: number;
  readonly size: number;
  /** The SHA-256 of each chunk, in hexadecimal. A file of up to 1 MB has one, which is that of the file; an empty file has none. */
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

/** One line of a manifest. */
export type Entry = FileEntry | DirectoryEntry | LinkEntry;

/** How much one manifest may contain. */
export interface ManifestLimits {
  /** The number of files, directories and links. */
  readonly maxEntries: number;
  /** The size of all files together. */
  readonly maxBytes: number;
  /** Added to the error when a limit is exceeded, such as `see the option 'limits'`. */
  readonly hint?: string | undefined;
}

/** Up to `chunkBytes` of a file or of a manifest, identified by its hash. */
export interface Chunk {
  readonly sha256: string;
  readonly size: number;
}

/** A manifest is invalid or too large. The message names the file. */
export class ManifestError extends Error {
  override readonly name = 'ManifestError';
}

/** In hexadecimal digits. */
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

/** The order of a manifest. The slash sorts first, so the entries of a directory directly follow it. */
export function comparePaths(one: string, other: string): number {
  const length = Math.min(one.length, other.length);
  for (let at = 0; at < length; at += 1)
    if (one.charCodeAt(at) !== other.charCodeAt(at)) return rankAt(one, at) - rankAt(other, at);
  return one.length - other.length;
}

/** Empty for an entry at the top. */
export function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf('/')));
}

/** The mode that a manifest records for a file or directory with these permission bits. The agent must be able to read and delete it. */
export function manifestMode(type: 'file' | 'directory', mode: number): number {
  return (mode & allowedModes) | (type === 'file' ? 0o400 : 0o700);
}

function rankAt(path: string, at: number): number {
  return path[at] === '/' ? -1 : path.charCodeAt(at);
}
