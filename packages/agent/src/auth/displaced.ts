/**
 * The connection that makes room for a new one: the oldest of the holder with the most. So a flood only displaces its own kind.
 * `connections` begins with the oldest.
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
