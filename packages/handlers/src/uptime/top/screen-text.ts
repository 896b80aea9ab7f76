import type { ScreenSize } from '@tserf/command/terminal';
import {
  alignCells,
  type Cell,
  joinCells,
  noColors,
  type Paint,
  paintStatus,
} from '@tserf/command/terminal';
import {
  arrange,
  headings,
  healthOf,
  type SortKey,
  sortKeys,
  type TopRow,
  textsOf,
} from './rows.js';

export interface TopState {
  readonly rows: readonly TopRow[];
  readonly sort: SortKey;
  readonly filter: string;
  /** Whether key presses go to the filter. */
  readonly isTyping: boolean;
  /** The index of the first visible row. */
  readonly first: number;
  readonly isPluginMissing: boolean;
}

export const pluginHint =
  'No member reports its load: add the handler "@tserf/handlers/uptime" to the agents.';

/** The number of screen rows that don't show members. */
const otherLines = 5;

/** How many members fit on the screen. */
export function pageSize({ rows }: ScreenSize): number {
  return Math.max(1, rows - otherLines);
}

/** Renders the whole screen, truncated to the terminal size. */
export function renderTop(state: TopState, size: ScreenSize, paint: Paint): string[] {
  const arranged = arrange(state.rows, state.sort, state.filter);
  const shown = arranged.slice(state.first, state.first + pageSize(size));
  const table = renderTable(shown, state.sort, paint);
  const filler: Cell[][] = Array.from({ length: pageSize(size) - shown.length }, () => []);
  const note = state.isPluginMissing ? pluginHint : scrollNote(state.first, shown, arranged);
  const lines: Cell[][] = [
    [[` ${title(state.rows)}`, paint.bold]],
    [],
    ...table.map((row): Cell[] => [[' '], ...row]),
    ...filler,
    [[` ${note}`, paint.dim]],
    [[` ${keyLine(state)}`, paint.bold]],
  ];
  return lines.map((line) => joinCells(line, size.columns));
}

/** Formats the table for pipes and files. The rows must already be arranged. */
export function tableText(rows: readonly TopRow[], sort: SortKey) {
  const table = renderTable(rows, sort, noColors);
  return table.map((line) => joinCells(line).trimEnd()).join('\n');
}

function title(rows: readonly TopRow[]): string {
  const counts = new Map<string, number>();
  for (const { member } of rows)
    counts.set(healthOf(member), (counts.get(healthOf(member)) ?? 0) + 1);
  const statuses = [...counts].map(([status, count]) => `${count} ${status}`).join(', ');
  return `tserf top · ${rows.length} members${rows.length > 0 ? `: ${statuses}` : ''}`;
}

function renderTable(rows: readonly TopRow[], sort: SortKey, paint: Paint): Cell[][] {
  const sorted = sortKeys.indexOf(sort);
  const cells = [
    headings.map((text, column): Cell => [text, column === sorted ? paint.bold : paint.dim]),
    ...rows.map((row) =>
      textsOf(row).map(
        (text, column): Cell =>
          column === 1 ? [text, (cell) => paintStatus(text, cell, paint)] : [text],
      ),
    ),
  ];
  // Right-align the numeric columns.
  return alignCells(cells, (column) => column >= 2 && column <= 6);
}

function scrollNote(first: number, shown: readonly TopRow[], arranged: readonly TopRow[]): string {
  if (arranged.length === shown.length) return '';
  return `members ${first + 1} to ${first + shown.length} of ${arranged.length}`;
}

function keyLine({ filter, isTyping }: TopState): string {
  if (isTyping) return `Filter: ${filter}█  (Enter to apply, Esc to clear)`;
  const filtered = filter === '' ? '/ filter' : `/ filter: ${filter}`;
  return `Sort: ${sortKeys.map((key) => `[${key[0]}]${key.slice(1)}`).join(' ')}  ${filtered}  ↑↓ scroll  q quit`;
}
