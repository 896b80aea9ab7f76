import { firstItems } from '@tserf/core/internal';

/**
 * Joins problems into one string for `context.problem`, listing up to five. Returns undefined if
 * there are none.
 */
export function problemText(problems: readonly string[]): string | undefined {
  return firstItems(problems, 5).join('; ') || undefined;
}
