import { lstat as lstatWithCallback, type Stats } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createPublicDir, errorCode, readJson, unlessMissing } from '@tserf/agent/experimental';
import { replaceFile, z } from '@tserf/agent/plugin';
import { discardRule } from '../app/written-files.js';

/** The path, size and modification time of each file, or `unused` until the first switch. */
const recordSchema = z.union([
  z.literal('unused'),
  z.array(z.tuple([z.string(), z.number(), z.number()])),
]);

type OwnRecord = z.output<typeof recordSchema>;

/** Twice as fast as that of `fs/promises`, and a release may have 250,000 files. */
const lstat = promisify(lstatWithCallback);

/** How many files are examined at once. */
const batchSize = 64;

type FileStats = Pick<Stats, 'size' | 'mtimeMs' | 'ctimeMs'>;

/** By path. A directory that the agent may not read counts as one empty file. */
export type FoundFiles = ReadonlyMap<string, FileStats>;

const unreadable: FileStats = { size: 0, mtimeMs: 0, ctimeMs: Number.POSITIVE_INFINITY };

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
    const written = new Map<string, FileStats>();
    for (const [path, stats] of await this.#find())
      if (isOwn(path, stats)) own.add(path);
      else written.set(path, stats);
    return { own, written };
  }

  /** Without a record, as for a release of an earlier tserf, even a build's files are kept. */
  async #isFromInstallation() {
    const manifest = await unlessMissing(lstat(join(this.#place.notesDir, 'manifest')));
    return (_: string, { ctimeMs }: FileStats) => ctimeMs <= (manifest?.mtimeMs ?? 0);
  }

  async #record(isOwn: (path: string) => boolean): Promise<void> {
    const own = [...(await this.#find())].filter(
      ([path, stats]) => stats !== unreadable && isOwn(path),
    );
    await this.#write(own.map(([path, { size, mtimeMs }]) => [path, size, Math.floor(mtimeMs)]));
  }

  #find(): Promise<FoundFiles> {
    return findFiles(this.#place.releaseDir, this.#place.discard);
  }

  async #read(): Promise<OwnRecord | undefined> {
    const text = await unlessMissing(readFile(this.#path, 'utf8'));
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
  const isDiscarded = discardRule(discard);
  const found = new Map<string, FileStats>();
  const dirs = [''];
  const files: string[] = [];

  /** The app may delete a path meanwhile. A name that isn't UTF-8 only seems to be gone. */
  const noteFailure = (path: string) => (error: unknown) => {
    const code = errorCode(error);
    if (code === 'EACCES' || (code === 'ENOENT' && path.includes('\uFFFD')))
      found.set(path, unreadable);
    else if (code !== 'ENOENT' && code !== 'ENOTDIR') throw error;
  };
  async function list(dir: string): Promise<void> {
    for (const entry of await readdir(join(top, dir), { withFileTypes: true })) {
      const path = dir === '' ? entry.name : `${dir}/${entry.name}`;
      if (isDiscarded(path)) continue;
      if (entry.isDirectory()) dirs.push(path);
      else if (entry.isFile()) files.push(path);
    }
  }
  async function examine(path: string): Promise<void> {
    const { size, mtimeMs, ctimeMs } = await lstat(join(top, path));
    found.set(path, { size, mtimeMs, ctimeMs });
  }

  for (const [queue, visit] of [
    [dirs, list],
    [files, examine],
  ] as const)
    while (queue.length > 0)
      await Promise.all(
        queue.splice(-batchSize).map((path) => visit(path).catch(noteFailure(path))),
      );
  return found;
}

export function bytesOf(files: FoundFiles): number {
  return [...files.values()].reduce((sum, { size }) => sum + size, 0);
}

function matcherOf(record: Exclude<OwnRecord, 'unused'>) {
  const byPath = new Map(record.map(([path, ...stamp]) => [path, stamp]));
  return (path: string, { size, mtimeMs }: FileStats) => {
    const [ownSize, ownMs = 0] = byPath.get(path) ?? [];
    // A restored backup has whole seconds.
    return size === ownSize && [ownMs, ownMs - (ownMs % 1_000)].includes(Math.floor(mtimeMs));
  };
}
