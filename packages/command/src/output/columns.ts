import { alignCells, type Cell, joinCells } from './cells.js';
import { showValue } from './output.js';

/** Pads all fields except the last of each row, and separates them by two spaces. No newline at the end. */
export function alignColumns(rows: readonly (readonly string[])[]): string {
  const cells = rows.map((row) => row.map((text): Cell => [text]));
  return alignCells(cells)
    .map((row) => joinCells(row))
    .join('\n');
}

/** What a table can show. */
export type Value = string | number | boolean | undefined;

const words: ReadonlyMap<Value, string> = new Map<Value, string>([
  [true, 'yes'],
  [false, 'no'],
  ['', '-'],
  [undefined, '-'],
]);

/** A table with a title for each column. Without rows, it is only its titles. */
export function formatTable(
  titles: readonly string[],
  rows: readonly (readonly Value[])[],
): string {
  const cells = rows.map((row) => row.map((value) => words.get(value) ?? showValue(String(value))));
  return alignColumns([titles, ...cells]);
}
