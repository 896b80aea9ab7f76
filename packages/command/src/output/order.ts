import { byCodePoint } from '@tserf/core/internal';

/** Returns an object's entries, sorted by key. */
export function sortedEntries<V>(table: Readonly<Record<string, V>>): [string, V][] {
  return Object.entries(table).sort(([a], [b]) => byCodePoint(a, b));
}

/** Returns a copy of `items`, sorted by name. */
export function sortedByName<T extends { readonly name: string }>(items: readonly T[]): T[] {
  return [...items].sort((a, b) => byCodePoint(a.name, b.name));
}
