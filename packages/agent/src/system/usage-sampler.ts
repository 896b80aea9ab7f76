import { within } from '@tserf/core/internal';
import { diskUsage, type Usage } from './disk.js';
import { memoryUsage } from './memory.js';

/** How long a sample is reused. Samples are cached because measuring a disk starts a process. */
const maxAgeMs = 15_000;

/** How long a caller waits for a new sample before it gets the previous one. */
const waitMs = 300;

/** Values that could not be measured are omitted. */
export interface UsageSample {
  readonly memory?: Usage | undefined;
  readonly disk?: Usage | undefined;
}

/**
 * Measures this machine's memory and disk usage on demand, so there is no cost unless it is
 * queried.
 */
export class UsageSampler {
  readonly #dataDir: string;
  #latest: UsageSample = {};
  #measuring = Promise.resolve();
  #dueMs = 0;

  /**
   * Disk usage is measured on the file system of `dataDir`, or of `/` if that directory does not
   * exist.
   */
  constructor(dataDir: string) {
    this.#dataDir = dataDir;
  }

  /** Never rejects. */
  async sample(): Promise<UsageSample> {
    if (performance.now() >= this.#dueMs) {
      this.#dueMs = performance.now() + maxAgeMs;
      this.#measuring = this.#measure();
    }
    await within(waitMs, this.#measuring, undefined);
    return this.#latest;
  }

  async #measure(): Promise<void> {
    const [memory, disk] = await Promise.all([
      memoryUsage().catch(() => undefined),
      diskUsage(this.#dataDir)
        .catch(() => diskUsage('/'))
        .catch(() => undefined),
    ]);
    this.#latest = { memory, disk };
  }
}
