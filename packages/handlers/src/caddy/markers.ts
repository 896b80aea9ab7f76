import { readdir, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createPublicDir, removeDir, syncDir, withDiskTimeout } from '@tserf/agent/experimental';
import { unlessMissing } from '../shared/unless-missing.js';

/** Caddy's slots grow in steps of this size, because each step takes a reload. */
const slotStep = 8;

/** Caddy reads every marker for each request. */
export const serverLimit = 64;

const prefix = 'pool-';

/**
 * The servers of one service, as Caddy reads them. The directories `1`, `2`, … are slots, and each
 * holds an empty file that is named after an address. The first empty slot ends the list.
 */
export class Markers {
  readonly dir: string;
  /** The number of slots that Caddy must look at, as of the last `read`. It doesn't shrink. */
  capacity = slotStep;

  constructor(parent: string, service: string) {
    this.dir = join(parent, prefix + service);
  }

  async read(): Promise<string[]> {
    const slots = await this.#slots();
    const end = slots.findIndex((names) => names.length === 0);
    return slots.slice(0, end < 0 ? undefined : end).flat();
  }

  /**
   * Resolves to whether anything has changed. Each step is atomic, and leaves a list of old and new
   * addresses.
   */
  async write(addresses: readonly string[]): Promise<boolean> {
    const slots = await this.#slots();
    let hasChanged = false;
    for (let index = 0; index < Math.max(slots.length, addresses.length); index += 1) {
      const names = slots[index] ?? [];
      if (names.join() === (addresses[index] ?? '')) continue;
      await fill(this.#slotDir(index), names, addresses[index]);
      hasChanged = true;
    }
    return hasChanged;
  }

  async #slots(): Promise<string[][]> {
    const slots: string[][] = [];
    for (;;) {
      const names = await namesIn(this.#slotDir(slots.length));
      if (names === undefined) break;
      slots.push(names);
    }
    this.capacity = Math.max(1, Math.ceil(slots.length / slotStep)) * slotStep;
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
    if (name.startsWith(prefix) && !kept.some(({ dir }) => dir === path)) await removeDir(path);
  }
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
