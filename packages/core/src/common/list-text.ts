/**
 * Formats the first `limit` items, as in `a, b and 3 more`.
 *
 * @param total The number of items, if `items` is only a sample.
 */
export function shortList(items: readonly string[], limit: number, total = items.length): string {
  const shown = items.slice(0, limit);
  return shown.join(', ') + (total > shown.length ? ` and ${total - shown.length} more` : '');
}

/** Like `shortList`, but returns the parts, such as `['a', 'b', 'and 3 more']`. */
export function firstItems(
  items: readonly string[],
  limit: number,
  total = items.length,
): string[] {
  const shown = items.slice(0, limit);
  return total > shown.length ? [...shown, `and ${total - shown.length} more`] : shown;
}

/** Formats a count with a regular noun, such as `1 key` or `2 keys`. */
export function plural(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}
