// These functions run in the agent's job threads (`runJob`), so they may block. They keep imports
// to a minimum, because each thread loads its own copy. Work on a whole tree is split into time
// slices, so that requests from other members are not starved of threads.

import { chmodSync, lstatSync, mkdirSync, realpathSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { freeBytes, TserfError } from '@tserf/agent/job';
import { type Batch, batchesOf, chunksIn } from '../manifest/batches.js';
import { changesBetween, type FileChange } from '../manifest/changes.js';
import {
  type Chunk,
  chunkBytes,
  chunksOf,
  type Entry,
  type ManifestLimits,
  sha256Of,
} from '../manifest/manifest.js';
import type { ManifestSummary, ValidManifest } from '../manifest/validate.js';
import { ChunkStore } from './chunk-store.js';
import { decompress } from './pack.js';
import { differingEntries, loadManifest, neededChunks, unlessMissing } from './stored-manifest.js';
import { tarEnd, tarHeader, tarPadding } from './tar.js';
import { type Difference, differenceAt } from './tree-reader.js';
import { TreeWriter } from './tree-writer.js';

const sliceMs = 250;

/** A slice of an archive ends with the chunk that takes it past this size. */
const archiveSliceBytes = 8_000_000;

/** Maximum number of batches that `findMissing` returns per call. */
const batchesLimit = 100;

/** The input common to all jobs. */
export interface JobInput {
  readonly storeDir: string;
  readonly limits: ManifestLimits;
  /** The ID of a manifest. */
  readonly manifest: string;
}

export interface Missing {
  /** The next batches to fetch. Empty if nothing is missing. */
  readonly batches: readonly Batch[];
  /** The total number of missing batches. Undefined while the manifest itself is incomplete. */
  readonly remaining: number | undefined;
}

/** A manifest entry with the file's contents. `bytes` is empty for directories and links. */
export type StoredEntry = Entry & { readonly bytes: Uint8Array };

/** The progress after a slice. `next` equals `total` after the last slice. */
export interface SliceEnd {
  readonly next: number;
  readonly total: number;
}

/**
 * Finds the batches that the store lacks. With `scrubs`, corrupt packs count as missing once the
 * manifest itself is complete.
 */
export function findMissing(
  input: JobInput & { readonly withFiles: boolean; readonly scrubs: boolean },
): Missing {
  const store = ChunkStore.at(input.storeDir);
  const { chunks, ownChunks, manifest } = loadManifest(store, input.manifest, input.limits);
  const wanted = input.withFiles ? chunks : chunks.slice(0, ownChunks);
  if (input.scrubs && manifest !== undefined) store.scrub(wanted);
  const isMissing = ({ sha256 }: Chunk) => !store.has(sha256);
  // The root chunk is sent in a batch of its own, because its size is not known in advance.
  const batches = store.has(input.manifest) ? batchesOf(wanted, isMissing) : [[0]];
  if (batches.length === 0) store.sync();
  return { batches: batches.slice(0, batchesLimit), remaining: manifest && batches.length };
}

/** Reads a compressed batch. Returns undefined if the store lacks any part of it. */
export function readBatch(input: JobInput & { readonly batch: Batch }): Uint8Array | undefined {
  const store = ChunkStore.at(input.storeDir);
  const chunks = chunksOfBatch(store, input);
  return chunks && unlessMissing(() => store.pack(chunks));
}

/** Stores a batch. Returns false and stores nothing if the bytes do not match it. */
export function writeBatch(
  input: JobInput & { readonly batch: Batch; readonly bytes: Uint8Array },
): boolean {
  const { manifest, batch, bytes } = input;
  const store = ChunkStore.at(input.storeDir);
  const chunks = batch.includes(0)
    ? [{ sha256: manifest, size: decompress(bytes)?.length ?? 0 }]
    : chunksOfBatch(store, input);
  const isStored = chunks !== undefined && store.add(chunks, bytes);
  freeBytes(bytes);
  return isStored;
}

export function collectGarbage(input: {
  readonly storeDir: string;
  readonly keep: readonly string[];
}): void {
  const store = ChunkStore.at(input.storeDir);
  store.keepOnly(neededChunks(store, input.keep));
}

export function summarize(input: JobInput): ManifestSummary {
  const { fileCount, sizeBytes, externalLinks } = open(input).manifest;
  return { fileCount, sizeBytes, externalLinks };
}

/**
 * Lists the changes since the `since` manifest, or returns undefined if the store lacks that
 * manifest. If `since` is undefined, all files count as added.
 */
export function listChanges(
  input: JobInput & { readonly since: string | undefined },
): FileChange[] | undefined {
  const { store, manifest } = open(input);
  if (input.since === undefined) return changesBetween([], manifest.entries);
  const differing = differingEntries(store, input.since, input.manifest);
  return differing && changesBetween(differing.before, differing.after);
}

export function readEntries(input: JobInput & { readonly isReadOnly?: boolean }): StoredEntry[] {
  const { store, manifest } = open(input, input.isReadOnly);
  return manifest.entries.map((entry) => ({ ...entry, bytes: bytesOf(store, entry) }));
}

export function readFile(
  input: JobInput & { readonly path: string; readonly limitBytes: number },
): Uint8Array | undefined {
  const { path, limitBytes } = input;
  const { store, manifest } = open(input);
  const entry = manifest.entries.find((each) => each.path === path);
  if (entry === undefined) return undefined;
  if (entry.type !== 'file' || entry.size > limitBytes)
    throw new TserfError(
      'INVALID',
      `${path} must be a regular file of at most ${limitBytes} bytes`,
    );
  return bytesOf(store, entry);
}

export function digestOf(input: JobInput & { readonly path: string }): string | undefined {
  const entries = entriesAt(open(input).manifest, [input.path]);
  return entries.length === 0 ? undefined : sha256Of(JSON.stringify(entries));
}

/** Returns the entries at these paths, and inside them. */
function entriesAt({ entries }: ValidManifest, paths: readonly string[]): readonly Entry[] {
  const prefixes = paths.map((path) => `${path}/`);
  return entries.filter(({ path }) => prefixes.some((prefix) => `${path}/`.startsWith(prefix)));
}

function bytesOf(store: ChunkStore, entry: Entry): Uint8Array {
  const chunks = entry.type === 'file' ? chunksOf(entry) : [];
  return Buffer.concat(chunks.map((chunk) => Buffer.from(store.readSized(chunk))));
}

export interface InstallInput extends JobInput {
  readonly dir: string;
  readonly from: number;
  readonly modifiedMs: number;
  readonly previous: { readonly dir: string; readonly manifest: string } | undefined;
}

/** Caches the result of `twinsOf` for the installation that this thread last worked on. */
let lastTwins: { readonly key: string; readonly paths: Map<string, string> } | undefined;

export function installSlice(input: InstallInput): SliceEnd {
  const { store, manifest } = open(input);
  const { entries } = manifest;
  const writer = new TreeWriter(store, input.modifiedMs);
  const twins = twinsOf(store, entries, input);
  return slice(entries, input.from, (entry, index) => {
    const path = `${input.dir}/${entry.path}`;
    const twin = entry.type === 'file' ? twins.get(entry.sha256.join()) : undefined;
    writer.write(entry, path, twin === path ? undefined : twin);
    return index + 1;
  });
}

/** The indexes of an entry, and of one of its chunks. */
export interface ArchivePosition {
  readonly entry: number;
  readonly chunk: number;
}

export interface ArchiveSlice {
  readonly bytes: Uint8Array;
  /** Undefined after the last slice. */
  readonly next: ArchivePosition | undefined;
  readonly fraction: number;
}

export function archiveSlice(
  input: JobInput & {
    readonly from: ArchivePosition;
    readonly modifiedMs: number;
    readonly only?: readonly string[] | undefined;
  },
): ArchiveSlice {
  const { store, manifest } = open(input);
  const entries = input.only === undefined ? manifest.entries : entriesAt(manifest, input.only);
  // This leaves room for the last chunk and its header.
  const bytes = Buffer.allocUnsafe(archiveSliceBytes + 1.5 * chunkBytes);
  let sizeBytes = 0;
  const add = (part: Uint8Array) => {
    bytes.set(part, sizeBytes);
    sizeBytes += part.length;
  };
  let next = input.from;
  for (let entry = entries[next.entry]; entry !== undefined; entry = entries[next.entry]) {
    if (sizeBytes >= archiveSliceBytes)
      return { bytes: bytes.subarray(0, sizeBytes), next, fraction: next.entry / entries.length };
    if (next.chunk === 0) tarHeader(entry, input.modifiedMs).forEach(add);
    const chunk = entry.type === 'file' ? chunksOf(entry)[next.chunk] : undefined;
    if (chunk === undefined) {
      if (entry.type === 'file') add(tarPadding(entry.size));
      next = { entry: next.entry + 1, chunk: 0 };
    } else {
      add(store.readSized(chunk));
      next = { entry: next.entry, chunk: next.chunk + 1 };
    }
  }
  add(tarEnd);
  return { bytes: bytes.subarray(0, sizeBytes), next: undefined, fraction: 1 };
}

export function verifySlice(
  input: JobInput & { readonly dir: string; readonly from: number },
): SliceEnd & { readonly differences: readonly Difference[] } {
  const { entries } = open(input).manifest;
  const differences: Difference[] = [];
  const end = slice(entries, input.from, (entry, index) => {
    const kind = differenceAt(join(input.dir, entry.path), entry);
    if (kind !== undefined) differences.push({ path: entry.path, kind });
    return kind === 'missing' || kind === 'type' ? endOfSubtree(entries, index) : index + 1;
  });
  return { ...end, differences };
}

export interface RepairInput extends JobInput {
  readonly dir: string;
  readonly differences: readonly Difference[];
  readonly asideDir: string;
  readonly modifiedMs: number;
}

/**
 * Repairs an installed tree. Each replacement is built next to `asideDir` and then renamed into
 * place.
 */
export function repair(input: RepairInput): void {
  const { store, manifest } = open(input);
  const { entries } = manifest;
  const writer = new TreeWriter(store, input.modifiedMs);
  const kinds = new Map(input.differences.map(({ path, kind }) => [path, kind]));
  const draft = `${input.asideDir}.new`;
  const top = realpathSync(input.dir);
  for (const [index, entry] of entries.entries()) {
    const kind = kinds.get(entry.path);
    if (kind === undefined) continue;
    const path = join(top, entry.path);
    if (kind === 'mode' && entry.type !== 'link') {
      rejectSymlinks(path);
      chmodSync(path, entry.mode);
      continue;
    }
    mkdirSync(dirname(draft), { recursive: true });
    rmSync(draft, { recursive: true, force: true });
    for (const each of entries.slice(index, endOfSubtree(entries, index)))
      writer.write(each, draft + each.path.slice(entry.path.length));
    rejectSymlinks(dirname(path));
    if (lstatSync(path, { throwIfNoEntry: false }) !== undefined) {
      const aside = join(input.asideDir, entry.path);
      mkdirSync(dirname(aside), { recursive: true, mode: 0o700 });
      renameSync(path, aside);
    }
    renameSync(draft, path);
  }
}

/**
 * Throws if the path goes through a symlink. An app with write access to its release could have
 * planted a symlink after the verification, in order to reach the agent's files.
 */
function rejectSymlinks(path: string): void {
  if (realpathSync(path) !== path)
    throw new TserfError('CONFLICT', `${path} was replaced by a link during the repair: try again`);
}

function open(input: JobInput, isReadOnly = false): { store: ChunkStore; manifest: ValidManifest } {
  const store = isReadOnly ? ChunkStore.readOnly(input.storeDir) : ChunkStore.at(input.storeDir);
  const { manifest } = loadManifest(store, input.manifest, input.limits);
  if (manifest !== undefined) return { store, manifest };
  throw new TserfError('DAMAGED', `the manifest is missing from ${input.storeDir}`);
}

function chunksOfBatch(store: ChunkStore, input: JobInput & { readonly batch: Batch }) {
  return chunksIn(input.batch, loadManifest(store, input.manifest, input.limits).chunks);
}

/**
 * Maps each content hash to a file to copy from. A file in the previous version is preferred.
 * Otherwise, the first file in this version with that content is used.
 */
function twinsOf(
  store: ChunkStore,
  entries: readonly Entry[],
  { dir, manifest, previous }: InstallInput,
): ReadonlyMap<string, string> {
  const key = JSON.stringify([dir, manifest, previous]);
  if (lastTwins?.key === key) return lastTwins.paths;
  const paths = new Map<string, string>();
  const add = (base: string, list: readonly Entry[]) => {
    for (const entry of list) {
      const content = entry.type === 'file' ? entry.sha256.join() : '';
      if (content !== '' && !paths.has(content)) paths.set(content, `${base}/${entry.path}`);
    }
  };
  const differing = previous && differingEntries(store, previous.manifest, manifest);
  if (previous !== undefined && differing !== undefined) {
    const newPaths = new Set(differing.after.map(({ path }) => path));
    add(previous.dir, [...entries.filter(({ path }) => !newPaths.has(path)), ...differing.before]);
  }
  add(dir, entries);
  lastTwins = { key, paths };
  return paths;
}

/** Visits entries until the time slice is used up. `visit` returns the index of the next entry. */
function slice(
  entries: readonly Entry[],
  from: number,
  visit: (entry: Entry, index: number) => number,
): SliceEnd {
  const untilMs = performance.now() + sliceMs;
  let next = from;
  for (let entry = entries[next]; entry !== undefined; entry = entries[next]) {
    next = visit(entry, next);
    if (performance.now() > untilMs) break;
  }
  return { next, total: entries.length };
}

/** Returns the index just past an entry and its descendants. */
function endOfSubtree(entries: readonly Entry[], index: number): number {
  const prefix = `${entries[index]?.path}/`;
  let end = index + 1;
  while (entries[end]?.path.startsWith(prefix)) end += 1;
  return end;
}
