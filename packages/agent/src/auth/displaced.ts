/**
 * Picks the connection to evict to make room for a new one: the oldest connection of the holder
 * with the most connections. A client that floods the server therefore evicts only its own
 * connections. `connections` must be ordered oldest first.
 */
export function displaced<T>(connections: Iterable<readonly [T, holder: string]>): T | undefined {
  const byHolder = new Map<string, { readonly oldest: T; count: number }>();
  for (const [connection, holder] of connections) {
    const held = byHolder.get(holder) ?? { oldest: connection, count: 0 };
    held.count += 1;
    byHolder.set(holder, held);
  }
  return [...byHolder.values()].sort((one, other) => other.count - one.count)[0]?.oldest;
}
