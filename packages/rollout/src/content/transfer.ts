import { abortable, type HandlerContext, isDiskFull, writingTo } from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import type { BatchReply, BatchRequest, ContentState } from '../protocol/content.js';
import type { FetchOptions } from '../resource/files.js';
import { Fetch, type FetchHost } from './fetch.js';
import { findHolders } from './locate.js';
import type { StoreJobs } from './store-jobs.js';

/** What the transfer needs of its agent. */
export type TransferHost = FetchHost & Pick<HandlerContext, 'count'>;

export interface TransferOptions {
  readonly jobs: StoreJobs;
  /** Whether a member may have the files of a manifest. Others get the same answer as for files that are not here. */
  mayRead(manifest: string, member: SerfMember): boolean | Promise<boolean>;
  /** Whether every member may know that this manifest is here, because a spec names it. */
  isAnnounced(manifest: string): boolean;
  /** A fetch has filled the disk. What has arrived of it would keep the disk full. */
  onDiskFull(manifest: string): Promise<void>;
}

/**
 * Distributes files between the members of a cluster: each member fetches the chunks that it lacks, and passes them on at the same time.
 *
 * A query names its sender itself. The answer is sent only if its address is that of the member with this name, so other members cannot
 * use the name. There is no protection from a member that announces a false address for another one to the cluster, from clients of the
 * RPC of a member that may read the files, and, without encryption, from anyone who can read the traffic.
 */
export class Transfer {
  readonly #host: TransferHost;
  readonly #options: TransferOptions;
  /** By manifest. */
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
   * @throws {Error} If the manifest is invalid or exceeds the limits, the disk is full, or `signal` is aborted.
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
    await writingTo(jobs.dir, running.catch(freeSpace));
  }

  /** Whether all files of a manifest are here. It does not read them. */
  async has(manifest: string): Promise<boolean> {
    const { jobs } = this.#options;
    if (!(await jobs.hasRoot(manifest))) return false;
    if (jobs.complete.has(manifest)) return true;
    return jobs.findMissing({ manifest, withFiles: true, scrubs: false }).then(
      ({ batches }) => batches.length === 0,
      () => false,
    );
  }

  /** Some members that have the files of a manifest: only this node, if it has them itself. */
  async locate(manifest: string): Promise<readonly string[]> {
    if (await this.has(manifest)) return [this.#host.self.name];
    return findHolders(this.#host, manifest, { includesRestricted: true });
  }

  /** Replies to a member that looks for the files of a manifest. */
  async stateFor(manifest: string, from: string): Promise<ContentState> {
    const mayRead = await this.#mayRead(manifest, from);
    const mayKnow = mayRead || this.#options.isAnnounced(manifest);
    if (!mayKnow || !(await this.has(manifest))) return 'missing';
    return mayRead ? 'complete' : 'restricted';
  }

  /** Replies to a member that asks for a batch. */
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
