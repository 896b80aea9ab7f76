import { byCodePoint } from '@tserf/core/internal';

/** The entries of a table, sorted by key. */
export function sortedEntries<V>(table: Readonly<Record<string, V>>): [string, V][] {
  return Object.entries(table).sort(([a], [b]) => byCodePoint(a, b));
}

/** Sorts members, or anything else with a name. */
export function sortedByName<T extends { readonly name: string }>(items: readonly T[]): T[] {
  return [...items].sort((a, b) => byCodePoint(a.name, b.name));
}
