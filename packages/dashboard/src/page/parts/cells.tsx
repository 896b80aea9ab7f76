import { linkToNode } from '../browser/route.js';
import { type MarkName, marks } from '../model/marks.js';

export interface Cell {
  readonly name: string;
  readonly mark: MarkName | 'dimmed';
  readonly text: string;
}

/** Each square is 20 units wide, followed by a gap of 4. */
const pitch = 24;
const square = 'm3 0h14q3 0 3 3v14q0 3-3 3h-14q-3 0-3-3v-14q0-3 3-3z';
const holes: Partial<Record<Cell['mark'], string>> = {
  hollow: 'm-1 2h16v16h-16z',
  stopped: 'm0 3h14v14h-14z',
  paused: 'm2 5h3.5v10h-3.5zm6.5 0h3.5v10h-3.5z',
  outage: 'm1 8h12v4h-12z',
  updating: 'm-1 2h16v8h-16z',
  problem: 'm-1 2h16l-16 16z',
  failed: 'm2 3l5 5 5-5 2 2-5 5 5 5-2 2-5-5-5 5-2-2 5-5-5-5z',
};

/**
 * Draws a square for each node, in rows of at most `maxPixels`. Clicking opens the node, and
 * keyboard users have the links in the tables. All squares with the same state share one path,
 * because a thousand elements would make filtering stutter.
 */
export function Cells({
  cells,
  isTiny,
  maxPixels,
}: {
  cells: readonly Cell[];
  isTiny: boolean;
  maxPixels: number;
}) {
  const pixels = isTiny ? pitch / 2 : pitch;
  const columns = Math.max(1, Math.min(cells.length, Math.floor(maxPixels / pixels)));
  const rows = Math.ceil(cells.length / columns);
  const placed = cells.map(({ mark }, index) => ({
    mark,
    x: pitch * (index % columns),
    y: pitch * Math.floor(index / columns),
  }));
  const cellAt = ({ offsetX, offsetY }: MouseEvent) =>
    cells[Math.floor(offsetY / pixels) * columns + Math.floor(offsetX / pixels)];
  return (
    <div
      class="cells"
      aria-hidden="true"
      onPointerMove={(event) => {
        const cell = cellAt(event);
        event.currentTarget.title = cell ? `${cell.name}: ${cell.text}` : '';
      }}
      onClick={(event) => {
        const cell = cellAt(event);
        if (cell) location.assign(linkToNode(cell.name));
      }}
    >
      <svg
        width={columns * pixels}
        height={rows * pixels}
        viewBox={`0 0 ${columns * pitch} ${rows * pitch}`}
        aria-hidden="true"
      >
        {[...Map.groupBy(placed, ({ mark }) => mark)].map(([mark, corners]) => (
          <Squares key={mark} mark={mark} corners={corners} />
        ))}
      </svg>
    </div>
  );
}

/** One square, for a legend. */
export function SampleCell({ mark }: { mark: MarkName }) {
  return (
    <svg class="mark" viewBox="0 0 20 20" aria-hidden="true">
      <Squares mark={mark} corners={[{ x: 0, y: 0 }]} />
    </svg>
  );
}

function Squares({
  mark,
  corners,
}: {
  mark: Cell['mark'];
  corners: readonly { x: number; y: number }[];
}) {
  const shape = square + (holes[mark] ?? '');
  const color = mark === 'dimmed' ? 'line' : marks[mark].color;
  return (
    <path
      d={corners.map(({ x, y }) => `M${x} ${y}${shape}`).join('')}
      fill={`var(--${color})`}
      fill-rule="evenodd"
    />
  );
}
