const shownNames = 10;

/**
 * Replaces characters that any chat service could interpret as a link, a mention or other markup.
 */
export function plainName(name: string): string {
  return name.replace(/[^\p{L}\p{M}\p{N} ._+-]/gu, '?');
}

/** Formats names as `web-1, web-2`. Longer lists show the first ten, followed by `… (2 more)`. */
export function nameList(names: readonly string[]): string {
  const more = names.length > shownNames ? [`… (${names.length - shownNames} more)`] : [];
  return [...names.slice(0, shownNames).map(plainName), ...more].join(', ');
}
