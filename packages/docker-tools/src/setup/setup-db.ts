import { OperationError } from '@tserf/core/internal';
import type { MapRow } from '../network/container-map.js';

/** One container in `setup.db`. */
export interface SetupRow {
  /** Starts at 1. */
  readonly index: number;
  /** The first twelve digits of the container ID. */
  readonly containerId: string;
  readonly address: string | undefined;
  /** The host side of the container's veth pair. */
  readonly veth: string | undefined;
  readonly node: string;
}

/** The contents of `setup.db`. */
export interface Setup {
  /** Local time as `YYYYMMDD-HHMMSS`. */
  readonly date: string;
  readonly hostName: string | undefined;
  readonly privateAddress: string | undefined;
  readonly publicAddress: string | undefined;
  readonly rows: readonly SetupRow[];
}

const titles = ['DC-#', 'DC-id', 'DC-privIP', 'DC-veth', 'Node-id'];
const none = '-';

const headers = {
  date: 'Date',
  hostName: 'AWS EC2 instance host name',
  privateAddress: 'Private instance IP',
  publicAddress: 'Public instance IP',
} as const;

export function formatSetupDb(setup: Setup): string {
  const cells = setup.rows.map(({ index, containerId, address, veth, node }) => [
    String(index),
    containerId,
    address ?? none,
    veth ?? none,
    node,
  ]);
  const table = [titles, ...cells];
  const widths = titles.map((_, at) => Math.max(...table.map((row) => row[at]?.length ?? 0)));
  const lines = table.map((row) =>
    row
      .map((cell, at) => cell.padEnd(widths[at] ?? 0))
      .join(' ')
      .trimEnd(),
  );
  const header = Object.entries(headers).map(
    ([key, title]) => `${title}: ${setup[key as keyof typeof headers] ?? none}`,
  );
  return `${[...header, '', ...lines].join('\n')}\n`;
}

/**
 * Parses the output of {@link formatSetupDb}, allowing any number of spaces between columns. Throws
 * `OperationError` (`INVALID`) for malformed input.
 */
export function parseSetupDb(text: string): Setup {
  const lines = text.split('\n').map((line) => line.trim());
  const start = lines.findIndex((line) => line.startsWith(`${titles[0]} `));
  if (start < 0) {
    throw new OperationError('INVALID', `not a setup.db: no line starts with "${titles[0]}"`);
  }
  const header = (key: keyof typeof headers) => {
    const title = `${headers[key]}:`;
    const value = lines.find((line) => line.startsWith(title))?.slice(title.length);
    return optional(value?.trim());
  };
  return {
    date: header('date') ?? '',
    hostName: header('hostName'),
    privateAddress: header('privateAddress'),
    publicAddress: header('publicAddress'),
    rows: lines.flatMap((line, at) => (at > start && line !== '' ? [parseRow(line, at + 1)] : [])),
  };
}

function parseRow(line: string, number: number): SetupRow {
  const [index = '', containerId = '', address, veth, node = ''] = line.split(/\s+/);
  if (!/^\d+$/.test(index) || !/^[0-9a-f]{12}/.test(containerId) || node === '') {
    throw new OperationError('INVALID', `setup.db, line ${number}: expected ${titles.join(', ')}`);
  }
  const short = containerId.slice(0, 12);
  return {
    index: Number(index),
    containerId: short,
    address: optional(address),
    veth: optional(veth),
    node,
  };
}

function optional(cell: string | undefined): string | undefined {
  return cell === none || cell === '' ? undefined : cell;
}

/**
 * Describes how the current containers differ from a `setup.db`, including containers that have
 * since joined the network.
 */
export function compareSetup({ rows: old }: Setup, map: readonly MapRow[]): readonly string[] {
  const isSame = ({ containerId }: MapRow, row: SetupRow) =>
    containerId.startsWith(row.containerId);
  const networks = new Set<string | undefined>();
  const changes = old.flatMap((row) => {
    const rows = map.filter((each) => isSame(each, row));
    // A container may also be in other networks.
    const known = rows.find(({ address }) => address === row.address);
    if (known?.address !== undefined) networks.add(known.network);
    const now = known ?? rows[0];
    if (now === undefined) return [`${row.node}: container ${row.containerId} does not exist`];
    return (['address', 'veth'] as const)
      .filter((key) => row[key] !== now[key])
      .map((key) => `${row.node}: ${key} is ${now[key] ?? none}, not ${row[key] ?? none}`);
  });
  const added = map.filter(
    (each) => networks.has(each.network) && !old.some((row) => isSame(each, row)),
  );
  return [...changes, ...added.map(({ node }) => `${node}: not in the file`)];
}

/** `YYYYMMDD-HHMMSS` in local time. */
export function formatSetupDate(date: Date): string {
  const two = (value: number) => String(value).padStart(2, '0');
  const day = `${date.getFullYear()}${two(date.getMonth() + 1)}${two(date.getDate())}`;
  return `${day}-${two(date.getHours())}${two(date.getMinutes())}${two(date.getSeconds())}`;
}
