import { abortable, isDiskFull, withDiskFullContext } from '@tserf/agent/experimental';
import type { HandlerContext } from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import type { BatchReply, BatchRequest, ContentState, HolderSearch } from '../protocol/content.js';
import type { FetchOptions } from '../resource/files.js';
import { Fetch, type FetchHost } from './fetch.js';
import { findHolders } from './locate.js';
import type { StoreJobs } from './store-jobs.js';

/** The agent functionality that transfers depend on. */
export type TransferHost = FetchHost & Pick<HandlerContext, 'count'>;

export interface TransferOptions {
  readonly jobs: StoreJobs;
  /**
   * Whether a member may read a manifest's files. Members that may not are told that the files are
   * missing.
   */
  mayRead(manifest: string, member: SerfMember): boolean | Promise<boolean>;
  /**
   * Whether a spec references this manifest. If so, any member is allowed to find out whether this
   * node has the files.
   */
  isAnnounced(manifest: string): boolean;
  /** Called when a fetch has filled the disk, so that its partial data can be deleted. */
  onDiskFull(manifest: string): Promise<void>;
}

/**
 * Distributes files among cluster members. Each member fetches the chunks that it lacks while
 * serving the ones it has.
 *
 * A query's sender name is self-reported, so the response is sent only if the query's address
 * matches that member's. This prevents impersonation by other members. It does not protect against
 * a member that announces a false address for another one, against RPC clients of a member that may
 * read the files, or (without encryption) against eavesdroppers.
 */
export class Transfer {
  readonly #host: TransferHost;
  readonly #options: TransferOptions;
  /** Keyed by manifest. */
  readonly #running = new Map<string, Promise<void>>();

  constructor(host: TransferHost, options: TransferOptions) {
    this.#host = host;
    this.#options = options;
  }

  /** The manifests that are being fetched. */
  get fetching(): readonly string[] {
    return [...this.#running.keys()];
  }

  /**
   * Resolves when this node has all files of a manifest.
   *
   * @throws {ContentUnavailableError} If no member can send them.
   * @throws {Error} If the manifest is invalid or exceeds the limits, the disk is full, or `signal`
   *   is aborted.
   */
  async fetch(manifest: string, options: FetchOptions): Promise<void> {
    const { jobs } = this.#options;
    for (let other = this.#running.get(manifest); other; other = this.#running.get(manifest))
      await abortable(options.signal, () => Promise.allSettled([other]));
    const fetch = new Fetch({ ...options, manifest, jobs, host: this.#host });
    const running = fetch.run().finally(() => this.#running.delete(manifest));
    this.#running.set(manifest, running);
    const freeSpace = async (error: unknown) => {
      if (isDiskFull(error)) await this.#options.onDiskFull(manifest);
      throw error;
    };
    await withDiskFullContext(jobs.dir, running.catch(freeSpace));
  }

  /** Whether this node has all of a manifest's files. Does not read them. */
  async has(manifest: string): Promise<boolean> {
    const { jobs } = this.#options;
    if (!(await jobs.hasRoot(manifest))) return false;
    if (jobs.complete.has(manifest)) return true;
    return jobs.findMissing({ manifest, withFiles: true, scrubs: false }).then(
      ({ batches }) => batches.length === 0,
      () => false,
    );
  }

  /** Returns some members that have a manifest's files, or just this node if it has them. */
  async locate(manifest: string): Promise<HolderSearch> {
    if (await this.has(manifest)) return { holders: [this.#host.self.name], unknown: [] };
    return findHolders(this.#host, manifest, { includesRestricted: true });
  }

  /** Responds to a member that is looking for a manifest's files. */
  async stateFor(manifest: string, from: string): Promise<ContentState> {
    const mayRead = await this.#mayRead(manifest, from);
    const mayKnow = mayRead || this.#options.isAnnounced(manifest);
    if (!mayKnow || !(await this.has(manifest))) return 'missing';
    return mayRead ? 'complete' : 'restricted';
  }

  /** Responds to a member's request for a batch. */
  async read({ manifest, batch }: BatchRequest, from: string): Promise<BatchReply> {
    const { jobs } = this.#options;
    if (!(await this.#mayRead(manifest, from))) return { status: 'missing' };
    const isFetching = this.#running.has(manifest);
    const hasRoot = await jobs.hasRoot(manifest);
    const bytes = hasRoot ? await jobs.run('readBatch', { manifest, batch }) : undefined;
    if (bytes === undefined) {
      jobs.complete.delete(manifest);
      return { status: isFetching ? 'later' : 'missing' };
    }
    this.#host.count('sent_bytes', bytes.length);
    return { status: 'sent', bytes };
  }

  async #mayRead(manifest: string, from: string): Promise<boolean> {
    const member = this.#host.members().find(({ name }) => name === from);
    return member !== undefined && this.#options.mayRead(manifest, member);
  }
}
