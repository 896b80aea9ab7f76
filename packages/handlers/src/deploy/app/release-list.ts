import { readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import {
  isDiskFull,
  readJson,
  replaceFile,
  withDiskFullContext,
  withDiskTimeout,
  z,
} from '@tserf/agent/plugin';
import type { Version } from '@tserf/rollout';
import { unlessMissing } from '../../shared/unless-missing.js';
import { nameSchema } from './options.js';

const releaseSchema = z.object({
  version: nameSchema,
  /** The content of the release's spec. */
  content: z.record(z.string(), z.unknown()),
  /**
   * A `good` release has been healthy at least once. Releases in any other state are deleted when
   * the next release is prepared.
   */
  state: z.enum(['installing', 'prepared', 'tried', 'good']),
});

const fileSchema = z.object({
  /** Oldest first. */
  releases: z.array(releaseSchema).readonly(),
  /** The release that was running before the latest one was tried, or null if there was none. */
  before: z.string().nullable().optional(),
});

export type Release = Readonly<z.output<typeof releaseSchema>>;

export interface ReleaseListOptions {
  readonly path: string;
  /** Number of good releases to keep. */
  readonly keep: number;
  /** Returns the key that identifies a release: its version or its image. */
  keyOf(release: Version): string;
  /** Deletes the directory or image of a release. */
  remove(release: Release): Promise<void>;
}

/**
 * Tracks which releases of an app are on this node. The list is a small file that is reread on
 * every call, so no state is held in memory.
 */
export class ReleaseList {
  readonly #options: ReleaseListOptions;

  constructor(options: ReleaseListOptions) {
    this.#options = options;
  }

  async read(): Promise<z.output<typeof fileSchema>> {
    const { path } = this.#options;
    const text = await unlessMissing(withDiskTimeout(dirname(path), () => readFile(path, 'utf8')));
    return readJson(fileSchema, text ?? '') ?? { releases: [] };
  }

  async find(key: string | undefined): Promise<Release | undefined> {
    const { releases } = await this.read();
    return releases.find((release) => this.#options.keyOf(release) === key);
  }

  /**
   * Adds a release that is about to be prepared, and deletes every other release that is neither
   * `good` nor running.
   */
  async add(
    { version, content = {} }: Version,
    running: string | undefined,
    state: 'installing' | 'prepared' = 'prepared',
  ): Promise<void> {
    const { keyOf } = this.#options;
    const release: Release = { version, content, state };
    const isKept = (other: Release) =>
      keyOf(other) !== keyOf(release) && (other.state === 'good' || keyOf(other) === running);
    await this.#keepOnly(isKept, [release]);
  }

  /** Adds a release that is already installed. */
  async adopt({ version, content = {} }: Version): Promise<void> {
    await this.#keepOnly(() => true, [{ version, content, state: 'tried' }]);
  }

  async mark(key: string | undefined, state: Release['state'], before?: string | null) {
    const list = await this.read();
    const release = list.releases.find((each) => this.#options.keyOf(each) === key);
    if (release === undefined || release.state === state) return;
    const releases = list.releases.map((each) => (each === release ? { ...each, state } : each));
    await this.#write({ before: before === undefined ? list.before : before, releases });
  }

  /**
   * Marks a release as failed when the node rolls back from it. Disk-full errors are ignored,
   * because that release may have filled the disk.
   */
  async markFailed(key: string | undefined): Promise<void> {
    await this.mark(key, 'tried').catch((error) => {
      if (!isDiskFull(error.cause)) throw error;
    });
  }

  /** Marks the running release as good, and deletes the oldest good releases that no spec needs. */
  async prune(running: string | undefined, specs: readonly Version[]): Promise<void> {
    const { keyOf, keep } = this.#options;
    await this.mark(running, 'good');
    const needed = new Set([running, ...specs.map(keyOf)]);
    const good = (await this.read()).releases.filter(({ state }) => state === 'good');
    const spare = good.filter((release) => !needed.has(keyOf(release)));
    const dropped = new Set(spare.slice(0, Math.max(0, good.length - keep)).map(keyOf));
    await this.#keepOnly((release) => !dropped.has(keyOf(release)));
  }

  /** Deletes all releases. */
  clear(): Promise<void> {
    return this.#keepOnly(() => false);
  }

  async #keepOnly(isKept: (release: Release) => boolean, added: Release[] = []): Promise<void> {
    const { releases: all, before } = await this.read();
    const dropped = all.filter((release) => !isKept(release));
    for (const release of dropped) await this.#options.remove(release);
    if (dropped.length + added.length > 0)
      await this.#write({ before, releases: [...all.filter(isKept), ...added] });
  }

  #write(content: z.output<typeof fileSchema>): Promise<void> {
    const { path } = this.#options;
    return withDiskFullContext(
      dirname(path),
      replaceFile(path, `${JSON.stringify(content, null, 2)}\n`, 0o644),
    );
  }
}
