/**
 * Joins problems into one string for `context.problem`, listing up to five. Returns undefined if
 * there are none.
 */
export function problemText(problems: readonly string[]): string | undefined {
  const shown = problems.slice(0, 5);
  const more = problems.length - shown.length;
  if (more > 0) shown.push(`and ${more} more`);
  return shown.join('; ') || undefined;
}
