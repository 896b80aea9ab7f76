/** A piece of a line. It is colored after the line was cut to size. */
export type Cell = readonly [text: string, paint?: ((text: string) => string) | undefined];

/** Joins cells, cut to `columns` characters. Colors are added last, because they take no room. */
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

/** A longer cell does not widen its column. It comes from a member, and padding all rows to it could take gigabytes. */
const widthLimit = 1_000;

/** Pads the cells of a table, so that its columns have the same width in all rows. `isRight` tells which ones are aligned at the right. */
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
