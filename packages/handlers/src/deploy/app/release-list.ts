import { readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { fromDisk, isDiskFull, readJson, replaceFile, writingTo, z } from '@tserf/agent/plugin';
import type { Version } from '@tserf/rollout';
import { unlessMissing } from '../../shared/unless-missing.js';
import { nameSchema } from './options.js';

const releaseSchema = z.object({
  version: nameSchema,
  /** As in its spec. */
  content: z.record(z.string(), z.unknown()),
  /** A good release has been healthy. The others are deleted when the next release is prepared. */
  state: z.enum(['installing', 'prepared', 'tried', 'good']),
});

const fileSchema = z.object({
  /** The newest comes last. */
  releases: z.array(releaseSchema).readonly(),
  /** What ran before the last new release was tried. Null: nothing. */
  before: z.string().nullable().optional(),
});

export type Release = Readonly<z.output<typeof releaseSchema>>;

export interface ReleaseListOptions {
  readonly path: string;
  /** Number of good releases to keep. */
  readonly keep: number;
  /** What identifies a release: its version, or its image. */
  keyOf(release: Version): string;
  /** Deletes the directory or image of a release. */
  remove(release: Release): Promise<void>;
}

/** Which releases of an app are on this node. The list is a small file, and read each time: so all state is on the disk. */
export class ReleaseList {
  readonly #options: ReleaseListOptions;

  constructor(options: ReleaseListOptions) {
    this.#options = options;
  }

  async read(): Promise<z.output<typeof fileSchema>> {
    const { path } = this.#options;
    const text = await unlessMissing(fromDisk(dirname(path), () => readFile(path, 'utf8')));
    return readJson(fileSchema, text ?? '') ?? { releases: [] };
  }

  async find(key: string | undefined): Promise<Release | undefined> {
    const { releases } = await this.read();
    return releases.find((release) => this.#options.keyOf(release) === key);
  }

  /** Adds a release that is about to be prepared. The others that are not good are deleted, except the one that runs. */
  async add(
    { version, content = {} }: Version,
    running: string | undefined,
    state: 'installing' | 'prepared' = 'prepared',
  ): Promise<void> {
    const { keyOf } = this.#options;
    const release: Release = { version, content, state };
    const stays = (other: Release) =>
      keyOf(other) !== keyOf(release) && (other.state === 'good' || keyOf(other) === running);
    await this.#keepOnly(stays, [release]);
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

  /** The node rolls back from this release. A full disk must not prevent that, because the release may have filled it. */
  async markFailed(key: string | undefined): Promise<void> {
    await this.mark(key, 'tried').catch((error) => {
      if (!isDiskFull(error.cause)) throw error;
    });
  }

  /** The release that runs is good. Deletes the oldest good ones that no spec needs. */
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

  async #keepOnly(stays: (release: Release) => boolean, added: Release[] = []): Promise<void> {
    const { releases: all, before } = await this.read();
    const dropped = all.filter((release) => !stays(release));
    for (const release of dropped) await this.#options.remove(release);
    if (dropped.length + added.length > 0)
      await this.#write({ before, releases: [...all.filter(stays), ...added] });
  }

  #write(content: z.output<typeof fileSchema>): Promise<void> {
    const { path } = this.#options;
    return writingTo(
      dirname(path),
      replaceFile(path, `${JSON.stringify(content, null, 2)}\n`, 0o644),
    );
  }
}
