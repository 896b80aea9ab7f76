// When a release is deleted, its writable directory stays under another name if the app has written
// files there. The agent cannot look into it, so it keeps their size in `control`.

import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessMissing } from '@tserf/agent/experimental';
import { asideNameOf, type LeftFiles } from '../app/written-files.js';
import type { AppUnits } from './units.js';

/** No version starts with an underscore, and a release that is being repaired has only one. */
const prefix = '__set-aside-';

/** Renames the directories of a release that has been emptied of all else. */
export async function setAside(units: AppUnits, version: string, bytes: number): Promise<void> {
  const name = prefix + asideNameOf(version.replace(/^_/, ''));
  await units.writeScript(sizeFileOf(name), String(bytes));
  await units.request('rename', [version, name]);
  // The request deletes the empty directory in `releases`, and is bound to fail for the other.
  await units.request('rmdir', [name]).catch(async (error) => {
    if (await units.hasRelease(name)) throw error;
  });
}

export async function listSetAside(units: AppUnits): Promise<LeftFiles[]> {
  const names = (await unlessMissing(readdir(units.writableDir))) ?? [];
  const left: LeftFiles[] = [];
  for (const name of names.filter((each) => each.startsWith(prefix)).sort()) {
    const size = await unlessMissing(readFile(join(units.controlDir, sizeFileOf(name)), 'utf8'));
    // A purge of the package deletes the sizes.
    const bytes = size === undefined ? undefined : Number(size);
    left.push({ dir: join(units.writableDir, name), bytes });
  }
  return left;
}

/** Deletes the sizes of directories that the operator has removed. */
export async function pruneSetAside(units: AppUnits): Promise<void> {
  for (const file of await units.controlFiles()) {
    const name = file.slice(sizeFileOf('').length);
    if (file.startsWith(sizeFileOf(prefix)) && !(await units.hasWritable(name)))
      await units.deleteScript(file);
  }
}

function sizeFileOf(name: string): string {
  return `size.${name}`;
}
