import { isDeepStrictEqual } from 'node:util';
import { listFormat, openEnum, type StateFile, z } from '@tserf/agent/plugin';
import { isSameRelease, isSameVersion, type Release, releaseSchema } from './release.js';

const listedSchema = releaseSchema.extend({
  /**
   * A release passes through the first four states in order. It is `good` once it has been healthy,
   * until the node rolls back from it. A `found` release was on disk without being in the list.
   */
  state: openEnum(['installing', 'prepared', 'tried', 'good', 'found'], 'tried'),
  /** What the app has written into the release. It is measured once the node has left it. */
  written: z.object({ count: z.number(), bytes: z.number() }).optional(),
});

export type ListedRelease = Readonly<z.output<typeof listedSchema>>;

export const releasesFormat = listFormat<ListedRelease>({
  version: 1,
  kind: 'record',
  entry: listedSchema,
  remedy: 'correct it or move it away, then restart the agent, which finds the releases again',
});

/**
 * The releases of an app on this node, oldest first, wherever they are installed. While the file is
 * unreadable, only `good` and `find` work, on its intact entries. The rest throws `StateFileError`.
 */
export class ReleaseList {
  readonly #file: StateFile<readonly ListedRelease[]>;

  constructor(file: StateFile<readonly ListedRelease[]>) {
    this.#file = file;
  }

  get all(): readonly ListedRelease[] {
    return this.#file.value;
  }

  get good(): readonly ListedRelease[] {
    return this.#file.salvaged.filter(({ state }) => state === 'good');
  }

  get problem(): string | undefined {
    return this.#file.problem;
  }

  assertReadable(): void {
    this.#file.assertReadable();
  }

  find(release: Release): ListedRelease | undefined {
    return this.#file.salvaged.find((each) => isSameRelease(each, release));
  }

  /** Returns the list, preceded by those of the discovered releases that it lacks. */
  including(discovered: readonly Release[] = []): readonly ListedRelease[] {
    const unlisted = discovered.filter((release) => this.find(release) === undefined);
    return [...unlisted.map((release) => ({ ...release, state: 'found' as const })), ...this.all];
  }

  /** Adds releases that the list lacks because it was lost, or because their directory was moved. */
  async recover(discovered?: readonly Release[]): Promise<void> {
    const all = this.including(discovered);
    if (all.length > this.all.length) await this.#file.write(all);
  }

  /** Adds a release or changes its state, which makes it the newest. */
  async put(
    { version, content, location, definition }: Release,
    state: ListedRelease['state'],
  ): Promise<void> {
    // The argument may be a release's settings, whose secrets must not end up in the list.
    const release = { version, content, location, ...(definition && { definition }), state };
    const known = this.find(release);
    if (known?.state === state && isSameVersion(known, release)) return;
    await this.#file.update((all) => [...without(all, release), release]);
  }

  async setWritten(release: Release, written: ListedRelease['written']): Promise<void> {
    if (isDeepStrictEqual(this.find(release)?.written, written)) return;
    await this.#file.update((all) =>
      all.map((each) => (isSameRelease(each, release) ? { ...each, written } : each)),
    );
  }

  async drop(release: Release): Promise<void> {
    await this.#file.update((all) => without(all, release));
  }

  clear(): Promise<void> {
    return this.#file.delete();
  }
}

function without(all: readonly ListedRelease[], release: Release): ListedRelease[] {
  return all.filter((each) => !isSameRelease(each, release));
}
