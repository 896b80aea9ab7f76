import { alignColumns } from '@tserf/command';

/** White space by Go's definition. Unlike for `trim()`, U+0085 is included and U+FEFF is not. */
const SPACE = '[\\t-\\r \\u0085\\u00a0\\u1680\\u2000-\\u200a\\u2028\\u2029\\u202f\\u205f\\u3000]';
const OUTER_SPACE = new RegExp(`^${SPACE}+|${SPACE}+$`, 'g');

export function trimSpace(text: string): string {
  return text.replace(OUTER_SPACE, '');
}

/**
 * Aligns lines with `|` between their fields (protocol/command-line §5.1). All fields except the last one of a line are
 * padded and followed by two blanks. As in Serf, the width is in code points, not in display cells, and a `|` inside a value
 * splits the value. No newline at the end.
 */
export function formatColumns(lines: readonly string[]): string {
  return alignColumns(lines.map((line) => line.split('|').map(trimSpace)));
}
