import { sortedEntries } from './order.js';

/** `k=v,k=v`, sorted by key. */
export function formatTags(tags: Readonly<Record<string, string>>): string {
  return sortedEntries(tags)
    .map(([key, value]) => `${key}=${value}`)
    .join(',');
}
