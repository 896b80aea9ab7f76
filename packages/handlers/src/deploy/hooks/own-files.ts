import { lstat, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  createPublicDir,
  readJson,
  unlessMissing,
  withDiskTimeout,
} from '@tserf/agent/experimental';
import { replaceFile, runJob, z } from '@tserf/agent/plugin';
import { discardRegexes } from '../app/written-files.js';
import type { FileStats, FoundFiles, listFiles } from './list-files.js';

const listModule = new URL('./list-files.js', import.meta.url);

/** The path, size and modification time of each file, or `unused` until the first switch. */
const recordSchema = z.union([
  z.literal('unused'),
  z.array(z.tuple([z.string(), z.number(), z.number()])),
]);

type OwnRecord = z.output<typeof recordSchema>;

interface Place {
  readonly releaseDir: string;
  readonly notesDir: string;
  readonly discard: readonly string[];
  /** Whether the release has been healthy, which proves a switch even if the record doesn't. */
  readonly isGood: boolean;
}

/**
 * Tells the files that deploys and their hooks have put into a release from those that the app has
 * written since the switch. It takes a list, because times alone would miss a file that was moved
 * in, and a rollback changes them all.
 */
export class OwnFiles {
  readonly #place: Place;
  readonly #path: string;

  constructor(place: Place) {
    this.#place = place;
    this.#path = join(place.notesDir, 'own-files.json');
  }

  noteInstalled(): Promise<void> {
    return this.#write('unused');
  }

  /** Call this before the app can use the release. Only the first call has an effect. */
  async noteSwitch(): Promise<void> {
    if (await this.isUnused()) await this.#record(() => true);
  }

  async isUnused(): Promise<boolean> {
    return !this.#place.isGood && (await this.#read()) === 'unused';
  }

  /** Lists what the app has added or changed, except for what may be discarded. */
  async written(): Promise<FoundFiles> {
    const record = await this.#read();
    return record === 'unused' ? new Map() : (await this.#survey(record)).written;
  }

  /**
   * Runs work that changes the release, so that its changes don't count as the app's.
   *
   * @param isMade Whether the work has made a file that is not the release's own yet.
   */
  async change(
    work: () => Promise<unknown>,
    isMade: (path: string, written: FoundFiles) => boolean,
  ): Promise<void> {
    const record = await this.#read();
    const before = record === 'unused' ? undefined : await this.#survey(record);
    await work();
    if (before === undefined) return;
    await this.#record((path) => before.own.has(path) || isMade(path, before.written));
  }

  async #survey(record: Exclude<OwnRecord, 'unused'> | undefined) {
    const isOwn = record === undefined ? await this.#isFromInstallation() : matcherOf(record);
    const own = new Set<string>();
    const written = new Map<string, FileStats | 'unreadable'>();
    for (const [path, stats] of await this.#find())
      if (stats !== 'unreadable' && isOwn(path, stats)) own.add(path);
      else written.set(path, stats);
    return { own, written };
  }

  /** Without a record, as for a release of an earlier tserf, even a build's files are kept. */
  async #isFromInstallation() {
    const manifest = await unlessMissing(lstat(join(this.#place.notesDir, 'manifest')));
    return (_: string, { ctimeMs }: FileStats) => ctimeMs <= (manifest?.mtimeMs ?? 0);
  }

  async #record(isOwn: (path: string) => boolean): Promise<void> {
    const own: Exclude<OwnRecord, 'unused'> = [];
    for (const [path, stats] of await this.#find())
      if (stats !== 'unreadable' && isOwn(path))
        own.push([path, stats.size, Math.floor(stats.mtimeMs)]);
    await this.#write(own);
  }

  #find(): Promise<FoundFiles> {
    return findFiles(this.#place.releaseDir, this.#place.discard);
  }

  async #read(): Promise<OwnRecord | undefined> {
    const read = () => readFile(this.#path, 'utf8');
    const text = await unlessMissing(withDiskTimeout(this.#place.notesDir, read));
    const record = text === undefined ? undefined : readJson(recordSchema, text);
    return record === 'unused' && this.#place.isGood ? undefined : record;
  }

  async #write(record: OwnRecord): Promise<void> {
    await createPublicDir(this.#place.notesDir);
    await replaceFile(this.#path, JSON.stringify(record), 0o600);
  }
}

/** Lists the regular files under a directory, without following links. */
export async function findFiles(top: string, discard: readonly string[]): Promise<FoundFiles> {
  await withDiskTimeout(top);
  const walk = { top, skipped: discardRegexes(discard) };
  // A walk also precedes a deletion, which belongs to no step that could be canceled.
  return runJob<typeof listFiles>(listModule, 'listFiles', walk, {
    signal: new AbortController().signal,
  });
}

export function bytesOf(files: FoundFiles): number {
  return [...files.values()].reduce(
    (sum, stats) => sum + (stats === 'unreadable' ? 0 : stats.size),
    0,
  );
}

function matcherOf(record: Exclude<OwnRecord, 'unused'>) {
  const byPath = new Map(record.map(([path, ...stamp]) => [path, stamp]));
  return (path: string, { size, mtimeMs }: FileStats) => {
    const [ownSize, ownMs = 0] = byPath.get(path) ?? [];
    // A restored backup has whole seconds.
    return size === ownSize && [ownMs, ownMs - (ownMs % 1_000)].includes(Math.floor(mtimeMs));
  };
}
