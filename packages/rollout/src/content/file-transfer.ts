import { isDeepStrictEqual } from 'node:util';
import { abortable, isDiskFull, oneAtATime, writingTo } from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import {
  type Chunk,
  type ChunkRequest,
  chunkBytes,
  type FileRef,
  type FileState,
  fileRefSchema,
  listIndex,
} from '../protocol/file-ref.js';
import { Fetch, type FetchOptions, type TransferHost } from './fetch.js';
import { FileStore, IncomingFile, sizeError } from './file-store.js';
import { findHolders } from './locate.js';

export interface TransferOptions {
  /** Where the files are kept: a directory of their own, such as `join(context.dir, 'files')`. */
  readonly dir: string;
  /** Larger files are refused. */
  readonly limitBytes: number;
  /** Whether a member may have a file. When others ask for a chunk, they get the same answer as for a file that is not here. */
  readonly mayRead: (sha256: string, member: SerfMember) => boolean | Promise<boolean>;
  /** Whether every member may know that this file is here, because a spec names it. */
  readonly isAnnounced: (sha256: string) => boolean;
}

/**
 * Distributes files between the members of a cluster: each member keeps files by their SHA-256, fetches missing ones from others, and
 * passes them on at the same time.
 *
 * A query names its sender itself. The answer is sent only if its address is that of the member with this name, so other members cannot
 * use the name. There is no protection from a member that announces a false address for another one to the cluster, from programs with
 * access to the RPC of a member that may read the file, and, without encryption, from anybody who can read the traffic.
 */
export class FileTransfer {
  readonly #host: TransferHost;
  readonly #options: TransferOptions;
  readonly #store: FileStore;
  /** By SHA-256. */
  readonly #running = new Map<string, Promise<void>>();
  /** The files that were added since the last cleaning: their owner may not have said yet that it wants them. */
  #added = new Set<string>();
  /** The file that was added last. Its first fetch need not hash it again. */
  #fresh: FileRef | undefined;
  /** A cleaning would delete a file that is just getting its name. */
  readonly #inTurn = oneAtATime();

  /** Call it in `setup`. Creates the directory if it does not exist. */
  static async open(host: TransferHost, options: TransferOptions): Promise<FileTransfer> {
    return new FileTransfer(host, options, await FileStore.open(options.dir));
  }

  private constructor(host: TransferHost, options: TransferOptions, store: FileStore) {
    this.#host = host;
    this.#options = options;
    this.#store = store;
  }

  /**
   * Keeps a file, given in pieces of any size: `[bytes]`, or `createReadStream(path)`.
   *
   * @throws {Error} when it is larger than `limitBytes`
   */
  async add(content: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): Promise<FileRef> {
    const draft = this.begin();
    try {
      for await (const piece of content) await draft.write(piece);
    } catch (error) {
      await draft.discard();
      throw error;
    }
    return this.keep(draft);
  }

  /** Begins a file whose parts arrive over some time. Pass it to `keep` when it is complete, or discard it. */
  begin(): IncomingFile {
    return new IncomingFile(this.#store, this.#options.limitBytes);
  }

  keep(draft: IncomingFile): Promise<FileRef> {
    return this.#inTurn(async () => {
      const ref = await draft.finish();
      this.#added.add(ref.sha256);
      this.#fresh = ref;
      return ref;
    });
  }

  /**
   * Resolves to the path of the complete, verified file. Do not change that file: copy it.
   *
   * @throws {Error} when the file is larger than `limitBytes`, when its content does not match, when no member can send
   * it, and when `signal` is aborted
   */
  async fetch(ref: FileRef, options: FetchOptions): Promise<string> {
    const checked = fileRefSchema.parse(ref);
    const { dir, limitBytes } = this.#options;
    if (checked.sizeBytes > limitBytes) throw sizeError(limitBytes);
    const { sha256 } = checked;
    const isFresh = isDeepStrictEqual(checked, this.#fresh);
    this.#fresh = undefined;
    if (isFresh) return this.#store.path(sha256);
    // Another fetch of the same file. What it leaves here is used.
    for (let other = this.#running.get(sha256); other; other = this.#running.get(sha256)) {
      await abortable(options.signal, () => other?.catch(() => undefined));
    }
    const parts = { ref: checked, store: this.#store, host: this.#host };
    const work = new Fetch({ ...parts, ...options }).run().catch(async (error) => {
      // What is here already would keep the disk full, also for smaller files.
      if (isDiskFull(error)) await this.#store.delete(sha256);
      throw error;
    });
    const running = writingTo(dir, work).finally(() => this.#running.delete(sha256));
    this.#running.set(sha256, running);
    await running;
    return this.#store.path(sha256);
  }

  has(ref: FileRef): Promise<boolean> {
    return this.#store.has(ref);
  }

  /** Some members that have a file: only this node, if it has the file itself. */
  async locate(ref: FileRef): Promise<readonly string[]> {
    if (await this.#store.has(ref)) return [this.#host.self.name];
    return findHolders(this.#host, ref, { includesRestricted: true });
  }

  /** Replies to a member that looks for a file. */
  async stateFor(ref: FileRef, from: string): Promise<FileState> {
    const mayRead = await this.#mayRead(ref.sha256, from);
    const mayKnow = mayRead || this.#options.isAnnounced(ref.sha256);
    if (!mayKnow || !(await this.#store.has(ref))) return 'missing';
    return mayRead ? 'complete' : 'restricted';
  }

  /** Replies to a member that asks for a chunk. */
  async read({ sha256, index, bytes }: ChunkRequest, from: string): Promise<Chunk> {
    if (!(await this.#mayRead(sha256, from))) return { status: 'missing' };
    const part =
      index === listIndex
        ? await this.#store.readList(sha256)
        : await this.#store.read(sha256, index * chunkBytes, bytes);
    if (part === undefined) return { status: this.#running.has(sha256) ? 'later' : 'missing' };
    if (index !== listIndex) this.#host.count('sent_chunks');
    return { status: 'sent', bytes: part };
  }

  /**
   * Deletes all files except these, given by their SHA-256. Files that are being fetched, and those that were added since the last call,
   * stay.
   */
  keepOnly(sha256s: Iterable<string>): Promise<void> {
    return this.#inTurn(() => {
      const wanted = new Set([...sha256s, ...this.#added]);
      this.#added = new Set();
      if (!wanted.has(this.#fresh?.sha256 ?? '')) this.#fresh = undefined;
      return this.#store.deleteUnless((sha256) => this.#running.has(sha256) || wanted.has(sha256));
    });
  }

  async #mayRead(sha256: string, from: string): Promise<boolean> {
    const member = this.#host.members().find(({ name }) => name === from);
    return member !== undefined && this.#options.mayRead(sha256, member);
  }
}
