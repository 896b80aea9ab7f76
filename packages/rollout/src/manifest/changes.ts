import { comparePaths, type Entry } from './manifest.js';

/** How a file or link differs between two versions. */
export interface FileChange {
  readonly path: string;
  readonly type: 'added' | 'changed' | 'removed';
}

export type ChangeCounts = Readonly<Record<FileChange['type'], number>>;

/**
 * The files and links that differ between two manifests, sorted by path. Directories are not
 * listed.
 */
export function changesBetween(before: readonly Entry[], after: readonly Entry[]): FileChange[] {
  const removed = new Map(withoutDirectories(before).map((entry) => [entry.path, entry]));
  const changes: FileChange[] = [];
  for (const entry of withoutDirectories(after)) {
    const { path } = entry;
    const old = removed.get(path);
    removed.delete(path);
    if (old === undefined) changes.push({ path, type: 'added' });
    else if (JSON.stringify(old) !== JSON.stringify(entry)) changes.push({ path, type: 'changed' });
  }
  for (const path of removed.keys()) changes.push({ path, type: 'removed' });
  return changes.sort((one, other) => comparePaths(one.path, other.path));
}

export function countChanges(changes: readonly FileChange[]): ChangeCounts {
  const counts = { added: 0, changed: 0, removed: 0 };
  for (const { type } of changes) counts[type] += 1;
  return counts;
}

function withoutDirectories(entries: readonly Entry[]): Entry[] {
  return entries.filter(({ type }) => type !== 'directory');
}
