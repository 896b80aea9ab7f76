import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { errorCode, freeBytes, syncDirSync, TserfError } from '@tserf/agent/job';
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

/**
 * Number of decompressed packs cached in memory. More than one is needed, because a release's
 * chunks are interleaved across the packs of several earlier releases.
 */
const openPacksLimit = 8;

/** A pack is compacted when less than this fraction of its bytes is still referenced. */
const minimumUsage = 0.5;

interface OpenPack {
  readonly content: Buffer;
  readonly parts: ReadonlyMap<string, Buffer>;
}

const stores = new Map<string, ChunkStore>();

/**
 * Stores the chunks of all of a plugin's manifests in a directory of packs. Packs are immutable, so
 * each thread keeps its own index and updates it by listing the directory. All methods are
 * synchronous, so use this class only in job threads.
 */
export class ChunkStore {
  readonly #dir: string;
  readonly #isReadOnly: boolean;
  readonly #packs = new Map<string, Pack>();
  readonly #packByChunk = new Map<string, Pack>();
  /** Keyed by ID, in least-recently-used order. */
  readonly #open = new Map<string, OpenPack>();

  /** Returns the store in this directory, refreshed with any changes made by other threads. */
  static at(dir: string): ChunkStore {
    const store = stores.get(dir) ?? new ChunkStore(dir);
    stores.set(dir, store);
    store.#refresh();
    return store;
  }

  /** Returns a view of a store that another process owns. Reading it deletes no corrupt pack. */
  static readOnly(dir: string): ChunkStore {
    const store = new ChunkStore(dir, true);
    store.#refresh();
    return store;
  }

  private constructor(dir: string, isReadOnly = false) {
    this.#dir = dir;
    this.#isReadOnly = isReadOnly;
  }

  has(sha256: string): boolean {
    return this.#packByChunk.has(sha256);
  }

  /**
   * Returns a chunk's verified bytes, which are valid only until the next call.
   *
   * @throws {TserfError} `DAMAGED` if the chunk is missing or corrupt. A corrupt pack is deleted,
   *   so the next fetch downloads the chunk again.
   */
  read(sha256: string): Buffer {
    const pack = this.#packByChunk.get(sha256);
    const bytes = pack && this.#unpack(pack)?.parts.get(sha256);
    if (bytes !== undefined) return bytes;
    throw new TserfError('DAMAGED', `the stored copy in ${this.#dir} is missing or damaged`);
  }

  /**
   * Like `read`, but also checks the size. Otherwise a manifest could bypass the limits by
   * understating the size of an existing chunk.
   */
  readSized({ sha256, size }: Chunk): Buffer {
    const bytes = this.read(sha256);
    if (bytes.length === size) return bytes;
    throw new TserfError('DAMAGED', 'the manifest declares an incorrect size for its content');
  }

  /**
   * Returns these chunks compressed as one body.
   *
   * @throws {TserfError} `DAMAGED` if a chunk is missing or corrupt.
   */
  pack(chunks: readonly Chunk[]): Buffer {
    const same = this.#packs.get(packId(chunks));
    return (same && this.#body(same)) ?? this.#compress(chunks);
  }

  /**
   * Stores a body that `pack` produced on another machine. Returns false and stores nothing unless
   * it contains exactly these chunks.
   */
  add(chunks: readonly Chunk[], body: Uint8Array): boolean {
    const content = decompress(body);
    const isValid = content !== undefined && splitChunks(content, chunks) !== undefined;
    freeBytes(content);
    if (isValid) this.#index(writePack(this.#dir, chunks, body));
    return isValid;
  }

  /** Deletes any corrupt packs that contain these chunks. */
  scrub(chunks: readonly Chunk[]): void {
    const packs = new Set(chunks.flatMap(({ sha256 }) => this.#packByChunk.get(sha256) ?? []));
    for (const pack of packs) freeBytes(this.#body(pack));
  }

  /** Makes the added packs durable. */
  sync(): void {
    syncDirSync(this.#dir);
  }

  /**
   * Deletes all chunks that are not in `needed`. No other thread may use the store in the meantime.
   */
  keepOnly(needed: ReadonlySet<string>): void {
    for (const name of readdirSync(this.#dir))
      if (!this.#packs.has(name)) rmSync(join(this.#dir, name), { force: true });
    const usage = [...this.#packs.values()].map((pack) => ({
      pack,
      used: pack.chunks.filter(
        ({ sha256 }) => needed.has(sha256) && this.#packByChunk.get(sha256) === pack,
      ),
    }));
    // Delete unused packs first, because compaction needs free space.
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

  /** Decompresses a pack. If it is corrupt, deletes it and returns undefined. */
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

  /** Reads a pack's compressed body. If it is corrupt, deletes the pack and returns undefined. */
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
    if (!this.#isReadOnly) for (const { id } of packs) rmSync(join(this.#dir, id), { force: true });
    this.#forget(packs);
  }

  /**
   * Removes packs from the index. The index is rebuilt, because other packs may contain the same
   * chunks.
   */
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

/**
 * Calls `read`, and returns undefined if the file is gone. Another thread may have deleted a
 * damaged pack, or a failing disk may have lost it.
 */
function unlessGone<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch (error) {
    if (['ENOENT', 'EIO'].includes(errorCode(error) ?? '')) return undefined;
    throw error;
  }
}
