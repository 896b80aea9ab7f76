import type { ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { isPhone } from '../browser/media.js';
import { linkToNode, parameter, setParameter } from '../browser/route.js';
import { naturalOrder } from '../format/words.js';
import type { Member } from '../model/members.js';
import { Mark } from './marks.js';

export interface Column {
  /** Its class, and its name in the URL. */
  readonly id: string;
  readonly title: string;
  readonly cell: (member: Member) => ComponentChildren;
  /** What it is sorted by. */
  readonly value: (member: Member) => string | number;
  /** Whether the first click puts the highest value on top. */
  readonly descends?: boolean;
}

/** The cell of a value that is not known. */
export const dash = <span class="quiet">–</span>;

const nameColumn: Column = {
  id: 'node',
  title: 'Node',
  value: ({ name }) => name,
  cell: ({ name, mark }) => (
    <a href={linkToNode(name)} data-row>
      <Mark name={mark} />
      {name}
    </a>
  ),
};

/** A table with a row for each node. Only the rows in and near the window exist, and their elements are used again for other nodes. */
export function MemberTable(props: {
  label: string;
  members: readonly Member[];
  columns: readonly Column[];
}) {
  const columns = [nameColumn, ...props.columns];
  const rows = sorted(props.members, columns);
  const rowPixels = isPhone.value ? 56 : 36;
  const { body, first, size, capacity } = useVisibleRows(rowPixels);
  const start = Math.max(0, Math.min(first, rows.length - size));
  const firstKey = useFirstKey(start, size, capacity);
  return (
    <table class="members" aria-label={props.label} aria-rowcount={rows.length + 1}>
      <thead>
        <tr aria-rowindex={1}>
          {columns.map((column) => (
            <Heading key={column.id} {...column} />
          ))}
        </tr>
      </thead>
      <tbody
        ref={body}
        style={{
          height: `${rows.length * rowPixels}px`,
          paddingTop: `${start * rowPixels}px`,
          '--row-height': `${rowPixels}px`,
        }}
      >
        {rows.slice(start, start + size).map((member, index) => (
          <tr key={(firstKey + index) % capacity} aria-rowindex={start + index + 2}>
            {columns.map(({ id, cell }) => (
              <td key={id} class={id}>
                {cell(member)}
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

/** The parameter `sort` names a column, with a minus for descending order. */
function sorted(members: readonly Member[], columns: readonly Column[]): readonly Member[] {
  const sort = parameter('sort');
  const column = columns.find(({ id }) => sort === id || sort === `-${id}`);
  if (!column) return members;
  const sign = sort === column.id ? 1 : -1;
  const compare = (a: string | number, b: string | number) =>
    typeof a === 'number' ? a - Number(b) : naturalOrder(a, String(b));
  return [...Map.groupBy(members, column.value)]
    .sort(([a], [b]) => sign * compare(a, b))
    .flatMap(([, equal]) => equal);
}

function Heading({ id, title, descends }: Column) {
  const sort = parameter('sort');
  const steps = descends ? [`-${id}`, id] : [id, `-${id}`];
  const direction = sort === id ? 'ascending' : 'descending';
  return (
    <th class={id} aria-sort={steps.includes(sort) ? direction : undefined}>
      <button
        type="button"
        onClick={() => setParameter('sort', steps[steps.indexOf(sort) + 1] ?? '')}
      >
        {title}
      </button>
    </th>
  );
}

/** A row that stays in the window keeps its key. After a jump, all elements keep their order, because moving them is slow. */
function useFirstKey(start: number, size: number, capacity: number): number {
  const last = useRef({ start, key: 0 }).current;
  const moved = start - last.start;
  if (Math.abs(moved) < size) last.key = (last.key + moved + capacity) % capacity;
  last.start = start;
  return last.key;
}

/** Rows beyond each edge of the window, to which the keyboard can move. */
const spareRows = 2;

/** New elements are slow to draw, so a frame adds at most so many rows. */
const newRows = 6;

function useVisibleRows(rowPixels: number) {
  const body = useRef<HTMLTableSectionElement>(null);
  const [fitting, setFitting] = useState(10);
  const [first, setFirst] = useState(0);
  const [visible, setVisible] = useState(4);
  // After each drawing, because what stands above the table may have changed its height.
  useEffect(() => {
    const measure = () => {
      const top = body.current?.getBoundingClientRect().top ?? 0;
      setFirst(Math.max(0, Math.floor(-top / rowPixels) - spareRows));
      setFitting(Math.ceil(innerHeight / rowPixels));
      const room = Math.max(0, Math.ceil((innerHeight - Math.max(0, top)) / rowPixels));
      setVisible(Math.min(room, visible + newRows));
    };
    measure();
    const listening = new AbortController();
    for (const type of ['scroll', 'resize'])
      addEventListener(type, measure, { signal: listening.signal });
    return () => listening.abort();
  });
  return { body, first, size: visible + 2 * spareRows, capacity: fitting + 2 * spareRows };
}
