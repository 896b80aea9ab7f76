// See docs/internals/protocol/content.md, "Pages".

import {
  type Chunk,
  chunkBytes,
  chunksOf,
  type Entry,
  isSha256,
  ManifestError,
  sha256Of,
} from './manifest.js';

/**
 * A page ends after each path whose hash is a multiple of this number. As a result, adding or
 * removing a file leaves all other pages unchanged.
 */
const averagePageEntries = 64;

/** Maximum total size of all pages. It bounds the memory of the thread that reads them. */
const pagesLimitBytes = 96 * 1_024 ** 2;

/** A manifest in its storage and wire format. Its ID is the SHA-256 of the root. */
export interface EncodedManifest {
  /** Lists the hashes of the pages. */
  readonly root: Buffer;
  /** Each page lists a range of entries. */
  readonly pages: readonly Buffer[];
}

/** @throws {ManifestError} If the manifest or a single file's entry is too large. */
export function encodeManifest(entries: readonly Entry[]): EncodedManifest {
  const pages: Buffer[] = [];
  let lines: string[] = [];
  let pageBytes = 1;
  const endPage = () => {
    if (lines.length > 0) pages.push(Buffer.from(`[${lines.join(',')}]`));
    lines = [];
    pageBytes = 1;
  };
  for (const entry of entries) {
    const line = JSON.stringify(entry);
    const lineBytes = Buffer.byteLength(line) + 1;
    if (lineBytes >= chunkBytes) throw new ManifestError(`${entry.path} is too large`);
    if (pageBytes + lineBytes > chunkBytes) endPage();
    lines.push(line);
    pageBytes += lineBytes;
    if (Number.parseInt(sha256Of(entry.path).slice(0, 4), 16) % averagePageEntries === 0) endPage();
  }
  endPage();
  const root = Buffer.from(JSON.stringify({ pages: pages.map(chunkOf) }));
  if (root.length > chunkBytes) throw new ManifestError('there are too many files');
  return { root, pages };
}

export function chunkOf(bytes: Uint8Array): Chunk {
  return { sha256: sha256Of(bytes), size: bytes.length };
}

/** @throws {ManifestError} If the root is malformed or its pages are too large. */
export function decodeRoot(root: Uint8Array): Chunk[] {
  const { pages } = Object(parseJson(root)) as { readonly pages?: unknown };
  if (!Array.isArray(pages) || !pages.every(isChunk)) throw unreadable();
  if (pages.reduce((sum, { size }) => sum + size, 0) > pagesLimitBytes)
    throw new ManifestError('the list of files is too large');
  return pages;
}

/**
 * Returns the unvalidated entries of a page, for `validateManifest`.
 *
 * @throws {ManifestError} If the page is malformed.
 */
export function decodePage(page: Uint8Array): unknown[] {
  const entries = parseJson(page);
  if (!Array.isArray(entries)) throw unreadable();
  return entries;
}

/** Returns the distinct chunks of all files, in manifest order. */
export function fileChunks(entries: readonly Entry[]): Chunk[] {
  const chunks = new Map<string, Chunk>();
  for (const entry of entries) {
    if (entry.type !== 'file') continue;
    for (const chunk of chunksOf(entry)) {
      if (chunk.size !== (chunks.get(chunk.sha256) ?? chunk).size)
        throw new ManifestError(`${entry.path} has an invalid size`);
      chunks.set(chunk.sha256, chunk);
    }
  }
  return [...chunks.values()];
}

function isChunk(value: unknown): value is Chunk {
  const { sha256, size } = Object(value) as Partial<Chunk>;
  const isSize = size !== undefined && Number.isInteger(size) && size > 0 && size <= chunkBytes;
  return isSize && isSha256(sha256);
}

function parseJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(bytes));
  } catch {
    throw unreadable();
  }
}

function unreadable(): ManifestError {
  return new ManifestError('the manifest is malformed');
}
