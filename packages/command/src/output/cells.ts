/** A segment of a line, with an optional color that is applied after truncation. */
export type Cell = readonly [text: string, paint?: ((text: string) => string) | undefined];

/**
 * Joins cells and truncates the line to `columns` characters. Colors are applied last, because
 * escape sequences have no width.
 */
export function joinCells(cells: readonly Cell[], columns = Number.POSITIVE_INFINITY): string {
  let left = columns;
  let line = '';
  for (const [text, paint = (plain: string) => plain] of cells) {
    const characters = [...text];
    const kept = characters.length > left ? characters.slice(0, left).join('') : text;
    left -= Math.min(left, characters.length);
    if (kept !== '') line += paint(kept);
  }
  return line;
}

/**
 * Cells longer than this do not widen their column. Cell text can come from other members, and
 * padding every row to match a huge cell could take gigabytes of memory.
 */
const widthLimit = 1_000;

/**
 * Pads a table's cells so that each column has a uniform width. `isRight` selects the right-aligned
 * columns.
 */
export function alignCells(
  rows: readonly (readonly Cell[])[],
  isRight: (column: number) => boolean = () => false,
): Cell[][] {
  const lengthOf = ([text]: Cell) => [...text].length;
  const widths: number[] = [];
  for (const row of rows)
    for (const [column, cell] of row.entries())
      if (lengthOf(cell) <= widthLimit)
        widths[column] = Math.max(widths[column] ?? 0, lengthOf(cell));
  return rows.map((row) =>
    row.map((cell, column): Cell => {
      const [text, paint] = cell;
      const padding = ' '.repeat(Math.max(0, (widths[column] ?? 0) - lengthOf(cell)));
      const padded = isRight(column) ? padding + text : text + padding;
      return [column === row.length - 1 ? text : `${padded}  `, paint];
    }),
  );
}
