import { after, reasonOf, type Timer, withDiskFullContext } from '@tserf/agent/experimental';
import { type HandlerLog, TserfError } from '@tserf/agent/plugin';
import type { BatchRequest } from '../protocol/content.js';
import type { Files } from '../resource/files.js';
import type { Missing } from '../store/jobs.js';
import type { StoreJobs } from './store-jobs.js';
import { StoredFiles } from './stored-files.js';
import { Transfer, type TransferHost, type TransferOptions } from './transfer.js';

/**
 * Maximum number of uploads retained for commands that are still queued or waiting for a signature.
 */
const uploadsLimit = 20;

/**
 * An upload that no spec references is deleted once its command has been inactive for this long.
 */
const uploadTtlMs = 600_000;

/** Retry interval for garbage collection, which can only run while the store is idle. */
const retryMs = 1_000;

export interface ContentStoreOptions extends Omit<TransferOptions, 'onDiskFull'> {
  readonly jobs: StoreJobs;
  readonly log: HandlerLog;
  /** Returns the manifests that are referenced by specs and resources. */
  needed(): Promise<readonly string[]>;
}

interface Upload {
  usedMs: number;
  /**
   * Whether the existing chunks have been checked for corruption, so that the command re-sends the
   * damaged ones.
   */
  isScrubbed: boolean;
}

/**
 * Manages one plugin's files. It receives uploads on the coordinator, fetches files from other
 * members, and garbage-collects unreferenced ones.
 */
export class ContentStore {
  readonly transfer: Transfer;
  readonly #options: ContentStoreOptions;
  /** Keyed by manifest, in least-recently-used order. */
  readonly #uploads = new Map<string, Upload>();
  /**
   * The manifests that may have chunks in the store. Undefined until the first garbage collection.
   */
  #present: Set<string> | undefined;
  /** Incremented whenever a manifest comes into use. */
  #generation = 0;
  #retry: Timer | undefined;

  constructor(host: TransferHost, options: ContentStoreOptions) {
    this.#options = options;
    this.transfer = new Transfer(host, { ...options, onDiskFull: (full) => this.prune(full) });
  }

  files(manifest: string): Files {
    return new StoredFiles(manifest, this.#options.jobs, (options) => {
      this.#use(manifest);
      return this.transfer.fetch(manifest, options);
    });
  }

  /** Returns the batches that a command should upload next. */
  async missing(manifest: string): Promise<Missing> {
    const isNew = !this.#uploads.has(manifest);
    const upload = this.#hold(manifest);
    if (isNew) await this.prune();
    const input = { manifest, withFiles: true, scrubs: !upload.isScrubbed };
    const missing = await this.#orDiscard(manifest, () => this.#options.jobs.findMissing(input));
    upload.isScrubbed = missing.remaining !== undefined && missing.remaining > 0;
    return missing;
  }

  /** Stores an uploaded batch. */
  async receive({ manifest, batch }: BatchRequest, bytes: Uint8Array): Promise<void> {
    const { jobs } = this.#options;
    await this.keepUpload(manifest);
    await this.#orDiscard(manifest, async () => {
      const isStored = await withDiskFullContext(
        jobs.dir,
        jobs.run('writeBatch', { manifest, batch, bytes }),
      );
      if (!isStored) throw new TserfError('DAMAGED', 'the upload does not match its manifest');
    });
  }

  /**
   * Retains the files of a command that is still uploading or queued, even if the version that
   * previously referenced them is pruned.
   */
  async keepUpload(manifest: string): Promise<void> {
    this.#hold(manifest);
    if (this.#uploads.size > uploadsLimit) await this.prune();
  }

  /**
   * Deletes unreferenced files. The `abandoned` manifest is treated as unreferenced even if it is
   * still in use. Never rejects.
   */
  async prune(abandoned?: string): Promise<void> {
    const { jobs, log } = this.#options;
    this.#retry?.cancel();
    try {
      const generation = this.#generation;
      const needed = await this.#options.needed();
      const isEmpty = await jobs.isEmpty();
      this.#expireUploads(needed);
      const keep = [...needed, ...this.#uploads.keys(), ...this.transfer.fetching].filter(
        (manifest) => manifest !== abandoned,
      );
      const present = this.#present;
      const hasNoGarbage =
        isEmpty || (present && [...present].every((each) => keep.includes(each)));
      // Collect garbage only if no manifest came into use while we were waiting, since `needed`
      // might not include it. Otherwise, retry later.
      if (generation === this.#generation) {
        this.#present = new Set(keep);
        if (hasNoGarbage || (await jobs.collectGarbage(keep))) return;
        this.#present = undefined;
      }
      this.#retry = after(retryMs, () => void this.prune(abandoned));
    } catch (error) {
      // Only log the error, so that a disk failure affecting one resource does not block rollouts
      // of other resources.
      this.#present = undefined;
      log.debug(`cannot delete unused files: ${reasonOf(error)}`);
    }
  }

  stop(): void {
    this.#retry?.cancel();
  }

  /**
   * Runs `work`, and deletes the upload immediately if it turns out to be invalid or has filled the
   * disk.
   */
  async #orDiscard<Result>(manifest: string, work: () => Promise<Result>): Promise<Result> {
    try {
      return await work();
    } catch (error) {
      this.#uploads.delete(manifest);
      await this.prune();
      throw error;
    }
  }

  #hold(manifest: string): Upload {
    const upload = this.#uploads.get(manifest) ?? { usedMs: 0, isScrubbed: false };
    if (!this.#uploads.delete(manifest)) this.#use(manifest);
    upload.usedMs = performance.now();
    this.#uploads.set(manifest, upload);
    return upload;
  }

  #use(manifest: string): void {
    this.#generation += 1;
    this.#present?.add(manifest);
  }

  #expireUploads(needed: readonly string[]): void {
    for (const [manifest, { usedMs }] of this.#uploads) {
      const isExpired =
        performance.now() - usedMs > uploadTtlMs || this.#uploads.size > uploadsLimit;
      if (isExpired || needed.includes(manifest)) this.#uploads.delete(manifest);
    }
  }
}
