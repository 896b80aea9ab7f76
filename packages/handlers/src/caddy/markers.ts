// Caddy reads its upstreams from file names. Changing them through the admin API is a reload, which
// resets connections and closes WebSockets. SRV records from the agent would need a static fallback
// with both ports of each node, which sends visitors to an unproven release while the agent is
// stopped. Files keep the last decision. No request is lost during a rename, provided that the
// `file` matcher tries twice. The price is a directory listing per server and request, and that the
// agent has to check the connections itself.

import { lstat, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  createPublicDir,
  removeDir,
  syncDir,
  unlessMissing,
  withDiskTimeout,
} from '@tserf/agent/experimental';

/** Caddy's slots grow in steps of this size, because each step takes a reload. */
const slotStep = 8;

/** Caddy reads every marker for each request. */
export const serverLimit = 64;

/** How often the plugin's files are checked for changes that it hasn't made itself. */
export const rereadMs = 10_000;

const prefix = 'pool-';

type Slots = readonly (readonly string[])[];

/**
 * The servers of one service, as Caddy reads them. The directories `1`, `2`, … are slots, and each
 * holds an empty file that is named after an address. The first empty slot ends the list. Calls
 * must not overlap.
 */
export class Markers {
  readonly dir: string;
  /** The number of slots that Caddy must look at, as of the last `read`. It doesn't shrink. */
  capacity = slotStep;
  /** What was last read, unless anything has been written since. */
  #known: { readonly slots: Slots; readonly atMs: number } | undefined;

  constructor(parent: string, service: string) {
    this.dir = join(parent, prefix + service);
  }

  async read(): Promise<string[]> {
    return addressesIn(await this.#slots());
  }

  /** Like `read`, but it may take `rereadMs` to notice what someone else has done to the files. */
  async recent(): Promise<string[]> {
    return addressesIn(await this.#recentSlots());
  }

  /**
   * Resolves to whether anything has changed. Each step is atomic, and leaves a list of old and new
   * addresses.
   */
  async write(addresses: readonly string[]): Promise<boolean> {
    if (differingIndexes(await this.#recentSlots(), addresses).length === 0) return false;
    const slots = await this.#slots();
    const indexes = differingIndexes(slots, addresses);
    this.#known = undefined;
    for (const index of indexes)
      await fill(this.#slotDir(index), slots[index] ?? [], addresses[index]);
    return indexes.length > 0;
  }

  async #recentSlots(): Promise<Slots> {
    const known = this.#known;
    return known && performance.now() - known.atMs < rereadMs ? known.slots : this.#slots();
  }

  async #slots(): Promise<Slots> {
    this.#known = undefined;
    const slots: string[][] = [];
    for (;;) {
      const names = await namesIn(this.#slotDir(slots.length));
      if (names === undefined) break;
      slots.push(names);
    }
    this.capacity = Math.max(1, Math.ceil(slots.length / slotStep)) * slotStep;
    this.#known = { slots, atMs: performance.now() };
    return slots;
  }

  #slotDir(index: number): string {
    return join(this.dir, String(index + 1));
  }
}

/** Deletes the markers of all other services, which would be outdated if their sites came back. */
export async function keepOnlyMarkers(parent: string, kept: readonly Markers[]): Promise<void> {
  for (const name of (await namesIn(parent)) ?? []) {
    const path = join(parent, name);
    if (!name.startsWith(prefix) || kept.some(({ dir }) => dir === path)) continue;
    if (await hasOnlyMarkers(path)) await removeDir(path);
  }
}

/** With the `dir` option, the user's own files may have names with the same prefix. */
async function hasOnlyMarkers(dir: string): Promise<boolean> {
  if (!(await lstat(dir)).isDirectory()) return false;
  for (const path of await readdir(dir, { recursive: true })) {
    const stats = await lstat(join(dir, path));
    const isSlot = /^\d+$/.test(path) && stats.isDirectory();
    if (!isSlot && !(/^\d+\/[^/]+$/.test(path) && stats.isFile() && stats.size === 0)) return false;
  }
  return true;
}

function addressesIn(slots: Slots): string[] {
  const end = slots.findIndex((names) => names.length === 0);
  return slots.slice(0, end < 0 ? undefined : end).flat();
}

function differingIndexes(slots: Slots, addresses: readonly string[]): number[] {
  const length = Math.max(slots.length, addresses.length);
  return Array.from({ length }, (_, index) => index).filter(
    (index) => (slots[index] ?? []).join() !== (addresses[index] ?? ''),
  );
}

async function fill(dir: string, names: readonly string[], address?: string): Promise<void> {
  const [current, ...strays] = names.map((name) => join(dir, name));
  await createPublicDir(dir);
  for (const stray of strays) await rm(stray);
  if (current !== undefined) await (address ? rename(current, join(dir, address)) : rm(current));
  else if (address) await writeFile(join(dir, address), '');
  await syncDir(dir);
}

function namesIn(dir: string): Promise<string[] | undefined> {
  return unlessMissing(withDiskTimeout(dir, () => readdir(dir)));
}
