import { showValue } from '@tserf/command';
import { fitTable, showDuration, wrapWords } from '@tserf/command/experimental';
import type { Paint } from '@tserf/command/terminal';
import { isFailing, type Row } from './rows.js';

const titles = ['NODE', 'SERVICE', 'STATE', 'FOR', 'DAY', 'WEEK', 'MONTH', 'LAST FAILURE'];

/** The columns to drop on a narrow terminal, in order. */
const optional = ['WEEK', 'MONTH', 'DAY'].map((title) => titles.indexOf(title));

const noServices =
  'No services: add "checks" to the "@tserf/handlers/uptime" handler on the agents.';

/** Formats the output of `tserf uptime` for the given terminal width. */
export function uptimeLines(
  rows: readonly Row[],
  columns: number | undefined,
  paint: Paint,
): string[] {
  const services = rows.filter(({ state }) => state !== 'warning');
  const warnings = rows.filter(({ state }) => state === 'warning');
  const lines = serviceTable(services, columns, paint);
  return warnings.length === 0 ? lines : [...lines, '', ...warningTable(warnings, columns, paint)];
}

function serviceTable(rows: readonly Row[], columns: number | undefined, paint: Paint): string[] {
  if (rows.length === 0) return wrapWords(noServices, columns || Number.POSITIVE_INFINITY);
  const cells = rows.map(({ node, service, state, isFlapping, forMs, reason, ...shares }) =>
    [
      node,
      service,
      isFlapping ? `${state}, flapping` : state,
      duration(forMs),
      ...[shares.day, shares.week, shares.month].map(percent),
      reason,
    ].map(cell),
  );
  const [heading = [], ...body] = fitTable([titles, ...cells], { columns, optional });
  const isRed = rows.map(isFailing);
  return [
    ...heading.map(paint.dim),
    ...body.flatMap((lines, at) => (isRed[at] ? lines.map(paint.red) : lines)),
  ];
}

function warningTable(rows: readonly Row[], columns: number | undefined, paint: Paint): string[] {
  const cells = rows.map(({ node, warning, forMs, reason }) =>
    [node, warning, duration(forMs), reason].map(cell),
  );
  const [heading = [], ...body] = fitTable([['NODE', 'WARNING', 'FOR', 'DETAILS'], ...cells], {
    columns,
  });
  return [...heading.map(paint.dim), ...body.flat().map(paint.yellow)];
}

function cell(text: string | undefined): string {
  return text ? showValue(text) : '-';
}

function duration(ms: number | undefined): string | undefined {
  return ms === undefined ? undefined : showDuration(ms);
}

/** Rounds down, so that only a service that never failed shows 100 %. */
function percent(share: number | undefined): string | undefined {
  return share === undefined ? undefined : `${Math.floor(share * 10_000) / 100} %`;
}
