/** `Map.groupBy`, with a type that says that no group is empty. */
export function groupBy<T>(all: Iterable<T>, keyOf: (each: T) => string): Map<string, [T, ...T[]]> {
  return Map.groupBy(all, keyOf) as Map<string, [T, ...T[]]>;
}
