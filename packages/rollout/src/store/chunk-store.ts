import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { errorCode, freeBytes, syncDirSync } from '@tserf/agent/job';
import { type Chunk, isSha256 } from '../manifest/manifest.js';
import {
  compress,
  decompress,
  type Pack,
  packId,
  readBody,
  readPack,
  splitChunks,
  writePack,
} from './pack.js';

/** How many decompressed packs stay in memory. The chunks of a release alternate between the packs of several earlier ones. */
const openPacksLimit = 8;

/** A pack is rewritten when less than this share of its bytes is still needed. */
const minimumUsage = 0.5;

/** The store lacks a chunk. If its pack was damaged, that has been deleted, so the next fetch replaces it. */
export class MissingChunkError extends Error {
  override readonly name = 'MissingChunkError';
}

interface OpenPack {
  readonly content: Buffer;
  readonly parts: ReadonlyMap<string, Buffer>;
}

const stores = new Map<string, ChunkStore>();

/**
 * The chunks of all manifests of one plugin, in a directory of packs. Packs never change, so each thread keeps its own index, and only has
 * to list the directory to update it. All methods block: use it in a job.
 */
export class ChunkStore {
  readonly #dir: string;
  readonly #packs = new Map<string, Pack>();
  readonly #packByChunk = new Map<string, Pack>();
  /** By ID, the most recently used last. */
  readonly #open = new Map<string, OpenPack>();

  /** The store in this directory, with what other threads have changed since the last call. */
  static at(dir: string): ChunkStore {
    const store = stores.get(dir) ?? new ChunkStore(dir);
    stores.set(dir, store);
    store.#refresh();
    return store;
  }

  private constructor(dir: string) {
    this.#dir = dir;
  }

  has(sha256: string): boolean {
    return this.#packByChunk.has(sha256);
  }

  /**
   * The verified bytes of a chunk. They are valid only until the next call.
   *
   * @throws {MissingChunkError}
   */
  read(sha256: string): Buffer {
    const pack = this.#packByChunk.get(sha256);
    const bytes = pack && this.#unpack(pack)?.parts.get(sha256);
    if (bytes !== undefined) return bytes;
    throw new MissingChunkError(`its copy in ${this.#dir} is missing or damaged`);
  }

  /** Like `read`. A manifest could get around the limits by stating a smaller size for a chunk that is already here. */
  readSized({ sha256, size }: Chunk): Buffer {
    const bytes = this.read(sha256);
    if (bytes.length === size) return bytes;
    throw new MissingChunkError('the manifest states a wrong size for its content');
  }

  /**
   * These chunks, compressed together.
   *
   * @throws {MissingChunkError}
   */
  pack(chunks: readonly Chunk[]): Buffer {
    const same = this.#packs.get(packId(chunks));
    return (same && this.#body(same)) ?? this.#compress(chunks);
  }

  /** Stores what `pack` has returned on another machine. Returns false, and stores nothing, unless the body is exactly these chunks. */
  add(chunks: readonly Chunk[], body: Uint8Array): boolean {
    const content = decompress(body);
    const isValid = content !== undefined && splitChunks(content, chunks) !== undefined;
    freeBytes(content);
    if (isValid) this.#index(writePack(this.#dir, chunks, body));
    return isValid;
  }

  /** Deletes the damaged packs among those that have these chunks. */
  scrub(chunks: readonly Chunk[]): void {
    const packs = new Set(chunks.flatMap(({ sha256 }) => this.#packByChunk.get(sha256) ?? []));
    for (const pack of packs) freeBytes(this.#body(pack));
  }

  /** Makes the packs that were added survive a power cut. */
  sync(): void {
    syncDirSync(this.#dir);
  }

  /** Frees the space of all other chunks. No other thread may use the store meanwhile. */
  keepOnly(needed: ReadonlySet<string>): void {
    for (const name of readdirSync(this.#dir))
      if (!this.#packs.has(name)) rmSync(join(this.#dir, name), { force: true });
    const usage = [...this.#packs.values()].map((pack) => ({
      pack,
      used: pack.chunks.filter(
        ({ sha256 }) => needed.has(sha256) && this.#packByChunk.get(sha256) === pack,
      ),
    }));
    // Deleting comes first, because rewriting needs space.
    this.#delete(usage.filter(({ used }) => used.length === 0).map(({ pack }) => pack));
    const sparse = usage.filter(
      ({ pack, used }) => used.length > 0 && sizeOf(used) < minimumUsage * sizeOf(pack.chunks),
    );
    for (const { pack, used } of sparse) {
      if (this.#unpack(pack) === undefined) continue;
      this.#index(writePack(this.#dir, used, this.#compress(used)));
      this.sync();
    }
    this.#delete(sparse.map(({ pack }) => pack));
  }

  #compress(chunks: readonly Chunk[]): Buffer {
    const content = Buffer.concat(chunks.map((chunk) => Buffer.from(this.readSized(chunk))));
    const body = compress(content);
    freeBytes(content);
    return body;
  }

  /** Undefined if the pack is damaged, in which case it is deleted. */
  #unpack(pack: Pack): OpenPack | undefined {
    const open = this.#open.get(pack.id) ?? this.#decompress(pack);
    if (open === undefined) return undefined;
    this.#open.delete(pack.id);
    this.#open.set(pack.id, open);
    for (const [id, { content }] of this.#open) {
      if (this.#open.size <= openPacksLimit) break;
      this.#open.delete(id);
      freeBytes(content);
    }
    return open;
  }

  #decompress(pack: Pack): OpenPack | undefined {
    const body = this.#body(pack);
    const content = body && decompress(body);
    freeBytes(body);
    const parts = content && splitChunks(content, pack.chunks);
    if (content !== undefined && parts !== undefined) return { content, parts };
    this.#delete([pack]);
    return undefined;
  }

  /** Undefined if the pack is damaged, in which case it is deleted. */
  #body(pack: Pack): Buffer | undefined {
    const body = unlessGone(() => readBody(this.#dir, pack));
    if (body === undefined) this.#delete([pack]);
    return body;
  }

  #refresh(): void {
    const ids = new Set(readdirSync(this.#dir).filter(isSha256));
    this.#forget([...this.#packs.values()].filter(({ id }) => !ids.has(id)));
    for (const id of ids) {
      const pack = this.#packs.has(id) ? undefined : unlessGone(() => readPack(this.#dir, id));
      if (pack !== undefined) this.#index(pack);
    }
  }

  #index(pack: Pack): void {
    this.#packs.set(pack.id, pack);
    for (const { sha256 } of pack.chunks) this.#packByChunk.set(sha256, pack);
  }

  #delete(packs: readonly Pack[]): void {
    for (const { id } of packs) rmSync(join(this.#dir, id), { force: true });
    this.#forget(packs);
  }

  /** The index is rebuilt, because other packs may have the same chunks. */
  #forget(packs: readonly Pack[]): void {
    if (packs.length === 0) return;
    for (const { id } of packs) this.#packs.delete(id);
    this.#packByChunk.clear();
    for (const pack of this.#packs.values()) this.#index(pack);
  }
}

function sizeOf(chunks: readonly Chunk[]): number {
  return chunks.reduce((sum, { size }) => sum + size, 0);
}

/** Another thread may have deleted a damaged pack, and a failing disk may have lost one. */
function unlessGone<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch (error) {
    if (['ENOENT', 'EIO'].includes(errorCode(error) ?? '')) return undefined;
    throw error;
  }
}
