import type { ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { isPhone } from '../browser/media.js';
import { linkToNode, parameter, setParameter } from '../browser/route.js';
import { naturalOrder } from '../format/words.js';
import type { Member } from '../model/members.js';
import { Mark } from './marks.js';

export interface Column {
  /** The column's CSS class and its name in the URL. */
  readonly id: string;
  readonly title: string;
  readonly cell: (member: Member) => ComponentChildren;
  /** The sort key. */
  readonly value: (member: Member) => string | number;
  /** Whether the first click sorts in descending order. */
  readonly sortsDescending?: boolean;
}

/** The placeholder for an unknown value. */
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

/**
 * A virtualized table with a row per node. Only rows in or near the viewport are rendered, and
 * their elements are recycled.
 */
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

/**
 * Sorts the members by the column in the `sort` parameter. A leading minus means descending order.
 */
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

function Heading({ id, title, sortsDescending }: Column) {
  const sort = parameter('sort');
  const steps = sortsDescending ? [`-${id}`, id] : [id, `-${id}`];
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

/**
 * Returns the key of the first rendered row, chosen so that rows that stay in the viewport keep
 * their keys. If the view jumps past all rendered rows, the key stays the same, so that the
 * elements are reused in place instead of being reordered, which is slow.
 */
function useFirstKey(start: number, size: number, capacity: number): number {
  const last = useRef({ start, key: 0 }).current;
  const moved = start - last.start;
  if (Math.abs(moved) < size) last.key = (last.key + moved + capacity) % capacity;
  last.start = start;
  return last.key;
}

/** Extra rows beyond each edge of the viewport, so that the keyboard focus can move to them. */
const overscanRows = 2;

/** Maximum number of rows to add per frame, because new elements are slow to render. */
const maxNewRowsPerFrame = 6;

function useVisibleRows(rowPixels: number) {
  const body = useRef<HTMLTableSectionElement>(null);
  const [fitting, setFitting] = useState(10);
  const [first, setFirst] = useState(0);
  const [visible, setVisible] = useState(4);
  // Measure after every render, because the content above the table may have changed height.
  useEffect(() => {
    const measure = () => {
      const top = body.current?.getBoundingClientRect().top ?? 0;
      setFirst(Math.max(0, Math.floor(-top / rowPixels) - overscanRows));
      setFitting(Math.ceil(innerHeight / rowPixels));
      const room = Math.max(0, Math.ceil((innerHeight - Math.max(0, top)) / rowPixels));
      setVisible(Math.min(room, visible + maxNewRowsPerFrame));
    };
    measure();
    const listening = new AbortController();
    for (const type of ['scroll', 'resize'])
      addEventListener(type, measure, { signal: listening.signal });
    return () => listening.abort();
  });
  return { body, first, size: visible + 2 * overscanRows, capacity: fitting + 2 * overscanRows };
}
