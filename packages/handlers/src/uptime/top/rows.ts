import { byCodePoint, downServices, hasUnlistedDown } from '@tserf/agent/experimental';
import type { MemberRecord } from '@tserf/client';
import { showValue } from '@tserf/command';
import { formatTags, showDuration } from '@tserf/command/experimental';

/** A member's report about its machine, from the `uptime` plugin's `machine` query. */
export interface Machine {
  /** The uptime in seconds. */
  readonly uptime: number;
  /** The one-minute load average. */
  readonly load: number;
  readonly cores: number;
  readonly memory: Usage;
  /** Undefined if the disk does not respond. */
  readonly disk?: Usage;
}

/** Memory or disk usage, in bytes. */
type Usage = { readonly used: number; readonly total: number };

/** One member, with everything that is known about it. */
export interface TopRow {
  readonly member: MemberRecord;
  /** Undefined if the member does not respond to the query. */
  readonly machine: Machine | undefined;
  /** The round-trip time between the agent and the member. */
  readonly rttMs: number | undefined;
}

type Figure = (row: TopRow) => number | undefined;

/** The value that each numeric column shows and is sorted by, in descending order. */
const figures = {
  load: ({ machine }) => machine && machine.load / machine.cores,
  memory: ({ machine }) => machine && machine.memory.used / machine.memory.total,
  disk: ({ machine }) => machine?.disk && machine.disk.used / machine.disk.total,
  uptime: ({ machine }) => machine?.uptime,
  rtt: ({ rttMs }) => rttMs,
} satisfies Record<string, Figure>;

export const sortKeys = ['name', 'status', 'load', 'memory', 'disk', 'uptime', 'rtt'] as const;
export type SortKey = (typeof sortKeys)[number];

const serviceDown = 'with services down';

/** Members that need attention come first. */
const statusOrder = ['failed', serviceDown, 'leaving', 'left', 'alive'];

/** A member's status, distinguishing live members that have a service down. */
export function healthOf({ status, tags }: MemberRecord): string {
  return status === 'alive' && (downServices(tags).length > 0 || hasUnlistedDown(tags))
    ? serviceDown
    : status;
}

/** Filters rows by name, status or tags, and sorts them. Members without a value come last. */
export function arrange(rows: readonly TopRow[], sort: SortKey, filter: string): TopRow[] {
  const needle = filter.toLowerCase();
  const compare = comparisonBy(sort);
  return rows
    .filter((row) => searchText(row).includes(needle))
    .sort((a, b) => compare(a, b) || byCodePoint(a.member.name, b.member.name));
}

function comparisonBy(sort: SortKey): (a: TopRow, b: TopRow) => number {
  if (sort === 'name') return () => 0;
  if (sort === 'status') {
    const rank = ({ member }: TopRow) => statusOrder.indexOf(healthOf(member));
    return (a, b) => rank(a) - rank(b);
  }
  const figure: Figure = figures[sort];
  return (a, b) => (figure(b) ?? -1) - (figure(a) ?? -1);
}

function searchText({ member }: TopRow): string {
  return [member.name, member.status, formatTags(member.tags)].join('\t').toLowerCase();
}

/** A row's cells, one per column. */
export function textsOf(row: TopRow): readonly string[] {
  const { member, machine, rttMs } = row;
  const percent = (share: number | undefined) =>
    share === undefined ? '-' : `${Math.round(share * 100)} %`;
  return [
    showValue(member.name),
    healthOf(member) === serviceDown
      ? `${downServices(member.tags).join() || 'services'} down`
      : member.status,
    machine === undefined ? '-' : `${machine.load.toFixed(2)} of ${machine.cores}`,
    percent(figures.memory(row)),
    percent(figures.disk(row)),
    machine === undefined ? '-' : showDuration(machine.uptime * 1_000),
    rttMs === undefined ? '-' : `${rttMs.toFixed(1)} ms`,
    showValue(formatTags(member.tags)),
  ];
}

export const headings = ['NAME', 'STATUS', 'LOAD', 'MEMORY', 'DISK', 'UPTIME', 'RTT', 'TAGS'];
