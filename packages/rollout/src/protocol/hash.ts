import { sha256Of } from '../manifest/manifest.js';

/** Returns the SHA-256 of a JSON value, independent of key order. */
export function hashOfJson(value: unknown): string {
  return sha256Of(JSON.stringify(value, (_, each) => withSortedKeys(each)));
}

function withSortedKeys(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([one], [other]) => (one < other ? -1 : 1)));
}
