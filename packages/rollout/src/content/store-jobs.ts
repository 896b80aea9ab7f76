import { access, mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { runJob } from '@tserf/agent/plugin';
import type { ManifestLimits } from '../manifest/manifest.js';
import type * as jobs from '../store/jobs.js';
import { packId } from '../store/pack.js';

type Jobs = typeof jobs;
type ManifestJob = Exclude<keyof Jobs, 'collectGarbage'>;
type ManifestInput<Name extends ManifestJob> = Omit<
  Parameters<Jobs[Name]>[0],
  'storeDir' | 'limits'
>;

const jobsModule = new URL('../store/jobs.js', import.meta.url);

export interface StoreJobsOptions {
  /** A directory used exclusively by this store. */
  readonly dir: string;
  limits(): ManifestLimits;
  /** Aborted when the plugin stops. */
  readonly signal: AbortSignal;
  /** Default: `runJob`. */
  readonly run?: typeof runJob;
}

/**
 * The main thread's interface to the chunk store. All hashing, copying and compression happens in
 * job threads.
 */
export class StoreJobs {
  /**
   * Caches the manifests that were complete at the last check, so that a busy node can respond
   * without waiting for a thread.
   */
  readonly complete = new Set<string>();
  readonly #options: StoreJobsOptions;
  #running = 0;
  #collection: Promise<unknown> | undefined;

  /**
   * Creates the store's directory and makes it inaccessible to other users, because the files may
   * contain passwords.
   */
  static async open(options: StoreJobsOptions): Promise<StoreJobs> {
    await mkdir(options.dir, { recursive: true, mode: 0o700 });
    return new StoreJobs(options);
  }

  private constructor(options: StoreJobsOptions) {
    this.#options = options;
  }

  get dir(): string {
    return this.#options.dir;
  }

  /**
   * Runs a function from `store/jobs.ts`. Aborting `signal` kills the job's thread, so pass one
   * only for long-running jobs.
   */
  async run<Name extends ManifestJob>(
    name: Name,
    input: ManifestInput<Name>,
    signal = this.#options.signal,
  ): Promise<ReturnType<Jobs[Name]>> {
    while (this.#collection !== undefined) await Promise.allSettled([this.#collection]);
    this.#running += 1;
    try {
      const result = await this.#call(name, { ...input, limits: this.#options.limits() }, signal);
      return result as ReturnType<Jobs[Name]>;
    } finally {
      this.#running -= 1;
    }
  }

  /** Runs the `findMissing` job and updates `complete`. */
  async findMissing(input: ManifestInput<'findMissing'>): Promise<jobs.Missing> {
    const missing = await this.run('findMissing', input);
    if (missing.batches.length > 0) this.complete.delete(input.manifest);
    else if (input.withFiles) this.complete.add(input.manifest);
    return missing;
  }

  /**
   * Whether the store has a manifest's root chunk. This needs no job thread, because the root is
   * always stored in its own pack.
   */
  hasRoot(manifest: string): Promise<boolean> {
    return access(join(this.dir, packId([{ sha256: manifest }]))).then(
      () => true,
      () => false,
    );
  }

  async isEmpty(): Promise<boolean> {
    return (await readdir(this.dir)).length === 0;
  }

  /**
   * Deletes all chunks that these manifests do not reference. Does nothing and resolves to false
   * while another job is running.
   */
  async collectGarbage(keep: readonly string[]): Promise<boolean> {
    if (this.#running > 0 || this.#collection !== undefined) return false;
    for (const manifest of this.complete)
      if (!keep.includes(manifest)) this.complete.delete(manifest);
    this.#collection = this.#call('collectGarbage', { keep }, this.#options.signal);
    try {
      await this.#collection;
      return true;
    } finally {
      this.#collection = undefined;
    }
  }

  #call(name: keyof Jobs, input: object, signal: AbortSignal): Promise<unknown> {
    const { run = runJob } = this.#options;
    return run(jobsModule, name, { ...input, storeDir: this.dir }, { signal });
  }
}
