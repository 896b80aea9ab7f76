import { alignCells, type Cell, joinCells } from './cells.js';
import { showValue } from './output.js';

/**
 * Aligns rows into columns separated by two spaces. The last column is not padded, and there is no
 * trailing newline.
 */
export function alignColumns(rows: readonly (readonly string[])[]): string {
  const cells = rows.map((row) => row.map((text): Cell => [text]));
  return alignCells(cells)
    .map((row) => joinCells(row))
    .join('\n');
}

/** A value in a table cell. */
export type Value = string | number | boolean | undefined;

const words: ReadonlyMap<Value, string> = new Map<Value, string>([
  [true, 'yes'],
  [false, 'no'],
  ['', '-'],
  [undefined, '-'],
]);

/**
 * Formats a table with a header row. Booleans are shown as `yes` and `no`, and empty values as `-`.
 * Control characters are escaped.
 */
export function formatTable(
  titles: readonly string[],
  rows: readonly (readonly Value[])[],
): string {
  const cells = rows.map((row) => row.map((value) => words.get(value) ?? showValue(String(value))));
  return alignColumns([titles, ...cells]);
}
