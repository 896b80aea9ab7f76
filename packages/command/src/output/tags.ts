import { sortedEntries } from './order.js';

/** Formats tags as `k=v,k=v`, sorted by key. */
export function formatTags(tags: Readonly<Record<string, string>>): string {
  return sortedEntries(tags)
    .map(([key, value]) => `${key}=${value}`)
    .join(',');
}
