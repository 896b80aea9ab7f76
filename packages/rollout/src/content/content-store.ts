import { after, type HandlerLog, reasonOf, type Timer, writingTo } from '@tserf/agent/plugin';
import type { BatchRequest } from '../protocol/content.js';
import type { Files } from '../resource/files.js';
import type { Missing } from '../store/jobs.js';
import type { StoreJobs } from './store-jobs.js';
import { StoredFiles } from './stored-files.js';
import { Transfer, type TransferHost, type TransferOptions } from './transfer.js';

/** Maximum number of uploads that are kept while their commands wait for their turn or their signature. */
const uploadsLimit = 20;

/** An upload that no spec needs is deleted when its command has not been heard from for this long. */
const uploadMs = 600_000;

/** Garbage collection has to wait for a moment in which the store is not in use. It is attempted at this interval. */
const retryMs = 1_000;

export interface ContentStoreOptions extends Omit<TransferOptions, 'onDiskFull'> {
  readonly jobs: StoreJobs;
  readonly log: HandlerLog;
  /** The manifests that specs and resources need. */
  needed(): Promise<readonly string[]>;
}

interface Upload {
  usedMs: number;
  /** Whether the chunks that were here already have been checked for damage, so that the command sends those again. */
  isScrubbed: boolean;
}

/** The files of one plugin: it receives new ones on the coordinator, fetches others, and deletes those that nothing needs. */
export class ContentStore {
  readonly transfer: Transfer;
  readonly #options: ContentStoreOptions;
  /** By manifest, the most recently used last. */
  readonly #uploads = new Map<string, Upload>();
  /** The manifests of which the store may have chunks. Undefined until the first garbage collection. */
  #present: Set<string> | undefined;
  /** Grows whenever a manifest comes into use. */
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

  /** Tells a command which batches to upload next. */
  async missing(manifest: string): Promise<Missing> {
    const isNew = !this.#uploads.has(manifest);
    const upload = this.#hold(manifest);
    if (isNew) await this.prune();
    const input = { manifest, withFiles: true, scrubs: !upload.isScrubbed };
    const missing = await this.#orDiscard(manifest, () => this.#options.jobs.findMissing(input));
    upload.isScrubbed = missing.remaining !== undefined && missing.remaining > 0;
    return missing;
  }

  /** Stores a batch that a command has uploaded. */
  async receive({ manifest, batch }: BatchRequest, bytes: Uint8Array): Promise<void> {
    const { jobs } = this.#options;
    await this.keepUpload(manifest);
    await this.#orDiscard(manifest, async () => {
      const isStored = await writingTo(
        jobs.dir,
        jobs.run('writeBatch', { manifest, batch, bytes }),
      );
      if (!isStored) throw new Error('the upload does not match its manifest');
    });
  }

  /** Keeps the files of a command that is still sending or waiting, even if the version that has needed them so far is dropped. */
  async keepUpload(manifest: string): Promise<void> {
    this.#hold(manifest);
    if (this.#uploads.size > uploadsLimit) await this.prune();
  }

  /** Deletes the files that are no longer needed, and those that only `abandoned` needs. Never rejects. */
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
      const isTidy = isEmpty || (present && [...present].every((each) => keep.includes(each)));
      // A manifest that has come into use meanwhile may be missing from `needed`.
      if (generation === this.#generation) {
        this.#present = new Set(keep);
        if (isTidy || (await jobs.collectGarbage(keep))) return;
        this.#present = undefined;
      }
      this.#retry = after(retryMs, () => void this.prune(abandoned));
    } catch (error) {
      // The dead disk of one resource must not stop the rollouts of the others.
      this.#present = undefined;
      log.debug(`cannot delete unused files: ${reasonOf(error)}`);
    }
  }

  stop(): void {
    this.#retry?.cancel();
  }

  /** An invalid upload, or one that has filled the disk, is deleted at once. */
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
      const isOver = performance.now() - usedMs > uploadMs || this.#uploads.size > uploadsLimit;
      if (isOver || needed.includes(manifest)) this.#uploads.delete(manifest);
    }
  }
}
