import { alignColumns } from '@tserf/command/experimental';

/** Whitespace as Go defines it. Unlike `trim()`, this includes U+0085 and excludes U+FEFF. */
const SPACE = '[\\t-\\r \\u0085\\u00a0\\u1680\\u2000-\\u200a\\u2028\\u2029\\u202f\\u205f\\u3000]';
const OUTER_SPACE = new RegExp(`^${SPACE}+|${SPACE}+$`, 'g');

export function trimSpace(text: string): string {
  return text.replace(OUTER_SPACE, '');
}

/**
 * Aligns `|`-separated fields into columns (protocol/command-line §5.1). Every field except the
 * last on a line is padded and followed by two spaces. As in Serf, widths are measured in code
 * points rather than display cells, and a `|` inside a value splits it. There is no trailing
 * newline.
 */
export function formatColumns(lines: readonly string[]): string {
  return alignColumns(lines.map((line) => line.split('|').map(trimSpace)));
}
