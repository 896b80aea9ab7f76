import { alignCells, type Cell, joinCells } from './cells.js';

/** Minimum width for wrapping the last column in place. */
const minColumnWidth = 24;

/** Indentation of a last column that is moved below its row. */
const indent = '    ';

/**
 * Fits a table to a terminal without breaking words. If the table is too wide, its last column is
 * wrapped. If that column would become too narrow, the `optional` columns are dropped in order. As
 * a last resort, the last column is moved below its row.
 *
 * @param rows Cells without control characters. Every row must have the same number of cells.
 * @param options.columns The terminal's width, such as `io.stdout.columns`. If omitted, each row is
 *   one line.
 * @param options.optional The indexes of the columns that may be dropped.
 * @returns The lines of each row.
 */
export function fitTable(
  rows: readonly (readonly string[])[],
  options: { readonly columns?: number | undefined; readonly optional?: readonly number[] } = {},
): string[][] {
  const { columns, optional = [] } = options;
  const lasts = rows.map((row) => row.at(-1) ?? '');
  // Append an empty cell, so that the one before it is padded.
  const heads = alignCells(
    rows.map((row) => [...row.slice(0, -1), ''].map((text): Cell => [text])),
  ).map((row) => joinCells(row));
  const headWidth = heads.reduce((widest, head) => Math.max(widest, lengthOf(head)), 0);
  const room = (columns || Number.POSITIVE_INFINITY) - headWidth;
  const isTooNarrow = room < minColumnWidth && lasts.some((last) => lengthOf(last) > room);
  const [dropped, ...others] = optional;
  if (isTooNarrow && dropped !== undefined)
    return fitTable(
      rows.map((row) => row.filter((_, column) => column !== dropped)),
      { columns, optional: others.map((column) => (column > dropped ? column - 1 : column)) },
    );

  return heads.map((head, index) => {
    const last = lasts[index] ?? '';
    if (lengthOf(last) <= room) return [(head + last).trimEnd()];
    const lines = wrapWords(last, room);
    if (!isTooNarrow && lines.every((line) => lengthOf(line) <= room))
      return lines.map((line, at) => (at === 0 ? head : ' '.repeat(headWidth)) + line);
    const width = room + headWidth;
    const below = last === '' ? [] : wrapWords(last, width - indent.length);
    return [...wrapWords(head.trimEnd(), width), ...below.map((line) => indent + line)];
  });
}

/**
 * Wraps text at spaces into lines of at most `width` characters. A longer word gets its own line.
 */
export function wrapWords(text: string, width: number): string[] {
  const lines: string[] = [];
  let line = '';
  for (const [, spaces = '', word = ''] of text.matchAll(/( *)([^ ]+)/g)) {
    const isFull = line !== '' && lengthOf(line + spaces + word) > width;
    if (isFull) lines.push(line);
    line = isFull ? word : line + spaces + word;
  }
  return [...lines, line];
}

function lengthOf(text: string): number {
  return [...text].length;
}
