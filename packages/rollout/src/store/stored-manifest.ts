import { errorCode } from '@tserf/agent/job';
import {
  type Chunk,
  type Entry,
  ManifestError,
  type ManifestLimits,
} from '../manifest/manifest.js';
import { decodePage, decodeRoot, fileChunks } from '../manifest/pages.js';
import { readEntry, type ValidManifest, validateManifest } from '../manifest/validate.js';
import type { ChunkStore } from './chunk-store.js';

/** Number of decoded manifests cached per thread. */
const cacheLimit = 3;

/** A possibly incomplete manifest in a store. */
export interface StoredManifest {
  /**
   * The root, followed by the pages (once the root is stored) and the file chunks (once all pages
   * are). The root's size is given as 0.
   */
  readonly chunks: readonly Chunk[];
  /** The number of leading chunks that make up the root and the pages. */
  readonly ownChunks: number;
  /** Undefined until the root and all pages are stored. */
  readonly manifest: ValidManifest | undefined;
}

const cache = new Map<string, StoredManifest>();

/** @throws {ManifestError} If the manifest is invalid, or exceeds the limits. */
export function loadManifest(
  store: ChunkStore,
  id: string,
  limits: ManifestLimits,
): StoredManifest {
  const key = `${id} ${limits.maxEntries} ${limits.maxBytes}`;
  const cached = cache.get(key);
  // Check that a cached manifest is still in this store. The cache is shared by the stores of all
  // plugins, and is not invalidated by garbage collection.
  const isHere = cached?.chunks.slice(0, cached.ownChunks).every(({ sha256 }) => store.has(sha256));
  const stored = cached !== undefined && isHere ? cached : decode(store, id, limits);
  if (stored.manifest === undefined) return stored;
  cache.delete(key);
  cache.set(key, stored);
  for (const oldest of cache.keys()) if (cache.size > cacheLimit) cache.delete(oldest);
  return stored;
}

/**
 * Returns the hashes of all chunks that these manifests reference, skipping any parts of the
 * manifests that are not in the store. Shared pages are read only once.
 */
export function neededChunks(store: ChunkStore, ids: readonly string[]): Set<string> {
  const pages = new Set(
    ids.flatMap((id) => unlessInvalid(() => pagesOf(store, id)) ?? []).map(({ sha256 }) => sha256),
  );
  const needed = new Set([...ids, ...pages]);
  for (const page of pages)
    for (const entry of unlessInvalid(() => entriesOf(store, page)) ?? []) {
      const { sha256 } = Object(entry) as { readonly sha256?: unknown };
      if (Array.isArray(sha256)) for (const hash of sha256) needed.add(hash);
    }
  return needed;
}

/**
 * Returns the entries of the pages that differ between two manifests. Returns undefined if either
 * is missing or invalid.
 */
export function differingEntries(
  store: ChunkStore,
  beforeId: string,
  afterId: string,
): { readonly before: readonly Entry[]; readonly after: readonly Entry[] } | undefined {
  const onlyIn = (id: string, otherId: string) => {
    const shared = new Set(decodeRoot(store.read(otherId)).map(({ sha256 }) => sha256));
    return decodeRoot(store.read(id))
      .filter(({ sha256 }) => !shared.has(sha256))
      .flatMap(({ sha256 }) => decodePage(store.read(sha256)).map(readEntry));
  };
  return unlessMissing(() =>
    unlessInvalid(() => ({ before: onlyIn(beforeId, afterId), after: onlyIn(afterId, beforeId) })),
  );
}

/** Calls `read`, and returns undefined if the store lacks a chunk that it needs. */
export function unlessMissing<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch (error) {
    if (errorCode(error) === 'DAMAGED') return undefined;
    throw error;
  }
}

/** Calls `read`, and returns undefined if it encounters an invalid manifest. */
function unlessInvalid<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof ManifestError) return undefined;
    throw error;
  }
}

function decode(store: ChunkStore, id: string, limits: ManifestLimits): StoredManifest {
  const pages = pagesOf(store, id);
  const own = [{ sha256: id, size: 0 }, ...(pages ?? [])];
  const incomplete = { chunks: own, ownChunks: own.length, manifest: undefined };
  if (!pages?.every(({ sha256 }) => store.has(sha256))) return incomplete;
  const values: unknown[] = [];
  for (const { sha256, size } of pages) {
    const page = unlessMissing(() => store.read(sha256));
    if (page === undefined) return incomplete;
    if (page.length !== size) throw new ManifestError('the manifest is malformed');
    for (const value of decodePage(page)) values.push(value);
    // Stop decoding once the limit is exceeded. The validator will report the first entry beyond
    // the limit.
    if (values.length > limits.maxEntries) break;
  }
  const manifest = validateManifest(values, limits);
  return { chunks: [...own, ...fileChunks(manifest.entries)], ownChunks: own.length, manifest };
}

function pagesOf(store: ChunkStore, id: string): Chunk[] | undefined {
  return unlessMissing(() => decodeRoot(store.read(id)));
}

function entriesOf(store: ChunkStore, page: string): unknown[] | undefined {
  return unlessMissing(() => decodePage(store.read(page)));
}
