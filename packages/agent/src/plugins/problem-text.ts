/** All problems as one text for `context.problem`; undefined if there is none. */
export function problemText(problems: readonly string[]): string | undefined {
  const shown = problems.slice(0, 5);
  const more = problems.length - shown.length;
  if (more > 0) shown.push(`and ${more} more`);
  return shown.join('; ') || undefined;
}
