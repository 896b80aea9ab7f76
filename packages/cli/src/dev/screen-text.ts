import type { MemberRecord } from '@tserf/client';
import type { Io } from '@tserf/command';
import { showValue } from '@tserf/command';
import { defaultPort, formatTags, sortedByName } from '@tserf/command/experimental';
import type { ScreenSize } from '@tserf/command/terminal';
import { alignCells, type Cell, joinCells, type Paint, paintStatus } from '@tserf/command/terminal';
import { joinHostPort } from '@tserf/core/internal';
import type { DevNode } from './cluster.js';
import { HOST } from './ports.js';

interface Cluster {
  readonly nodes: readonly DevNode[];
  readonly members: readonly MemberRecord[];
}

/** Everything that the screen shows. */
export interface DevState extends Cluster {
  /** Newest last. */
  readonly lines: readonly DevLine[];
  readonly upSeconds: number;
}

export interface DevLine {
  /** Wall-clock time, `HH:MM:SS`. */
  readonly time: string;
  readonly what: string;
  readonly details: string;
}

/** On a small terminal, the suggested commands are hidden unless this many events still fit. */
const MIN_EVENTS = 2;

/** Renders the whole screen, truncated to the terminal size. */
export function renderScreen(
  state: DevState,
  env: Io['env'],
  { columns, rows }: ScreenSize,
  paint: Paint,
): string[] {
  const { nodes, lines } = state;
  const top = [
    [` ${dashboardLine(nodes)}`, paint.cyan],
    [` ·${title(state)}`, paint.bold],
  ];
  const head = [top, [], ...memberRows(state, paint), []] as Cell[][];
  const keys = `Press ${nodes.length > 1 ? `1-${nodes.length}` : '1'} to crash or restart an agent, q to quit`;
  const free = rows - head.length - 3;
  const all = [[], ...commandRows(nodes, env, paint)];
  const commands = all.length <= free - MIN_EVENTS ? all : [];
  const room = Math.max(0, free - commands.length);
  const events = room === 0 ? [] : lines.slice(-room);
  const screen: Cell[][] = [
    ...head,
    [[' Events', paint.bold]],
    ...events.map((line): Cell[] => [[' '], ...lineCells(line, paint)]),
    ...Array.from({ length: room - events.length }, () => []),
    ...commands,
    [],
    [[` ${keys}`, paint.bold]],
  ];
  return screen.slice(0, rows).map((line) => joinCells(line, columns));
}

/** Formats the members and the suggested commands for plain output. */
export function introduction(cluster: Cluster, env: Io['env'], paint: Paint): string {
  const commands = commandRows(cluster.nodes, env, paint);
  const rows = [
    [],
    ...memberRows(cluster, paint),
    [],
    ...commands,
    [],
    [[' Events, until Ctrl-C:']],
  ];
  return rows.map((row) => joinCells(row as Cell[])).join('\n');
}

export function dashboardLine(nodes: readonly DevNode[]): string {
  return `Dashboard: http://${HOST}:${nodes[0]?.spec.httpPort}`;
}

/** Formats an event for plain output. */
export function formatLine(line: DevLine, paint: Paint): string {
  return joinCells(lineCells(line, paint)).trimEnd();
}

function title({ nodes, upSeconds }: DevState): string {
  const running = nodes.filter(({ agent }) => agent !== undefined).length;
  const minutes = Math.floor(upSeconds / 60);
  const seconds = String(Math.floor(upSeconds % 60)).padStart(2, '0');
  return ` ${running} of ${nodes.length} agents running · up ${minutes}:${seconds}`;
}

/** Returns one row for each member and for each agent that is not a member, sorted by name. */
function memberRows({ nodes, members }: Cluster, paint: Paint): Cell[][] {
  const known = members.map(({ name, status, address, port, tags }) => ({
    name: showValue(name),
    status,
    tags: showValue(formatTags(tags)),
    gossip: joinHostPort(address, port),
  }));
  const gossipOf = ({ spec }: DevNode) => `${HOST}:${spec.gossipPort}`;
  const stopped = nodes
    .filter((node) => known.every(({ gossip }) => gossip !== gossipOf(node)))
    .map((node) => ({ name: node.spec.name, status: 'stopped', tags: '', gossip: gossipOf(node) }));
  const rows = sortedByName([...known, ...stopped]).map(
    ({ name, status, gossip, tags }): Cell[] => {
      const own = nodes.find((node) => gossipOf(node) === gossip);
      const rpc = own === undefined ? '-' : `${HOST}:${own.spec.rpcPort}`;
      const paintCell = (text: string) => paintStatus(status, text, paint);
      return [[` ${name}`], [status, paintCell], [gossip], [rpc], [tags]];
    },
  );
  const titles = [' NAME', 'STATUS', 'GOSSIP', 'RPC', 'TAGS'];
  return alignCells([titles.map((text): Cell => [text, paint.dim]), ...rows]);
}

/** Fits the longest event type, `member-failed`. */
const WHAT_WIDTH = 15;

function lineCells({ time, what, details }: DevLine, paint: Paint): Cell[] {
  return [[`${time}  `, paint.dim], [what.padEnd(WHAT_WIDTH), colorOf(what, paint)], [details]];
}

function colorOf(what: string, paint: Paint): (text: string) => string {
  if (what === 'member-join') return paint.green;
  if (what === 'member-failed' || what === 'error') return paint.red;
  return what.startsWith('member-') ? paint.yellow : paint.cyan;
}

/** Returns suggested commands to paste into another terminal. */
function commandRows(nodes: readonly DevNode[], env: Io['env'], paint: Paint): Cell[][] {
  const first = nodes[0]?.spec;
  const last = nodes.at(-1)?.spec;
  if (first === undefined || last === undefined) return [];
  // Under `npm start`, `tserf` is not on the PATH, but npx finds it in this directory. `--no`
  // keeps it from installing a package of that name if the command is pasted elsewhere.
  const isInstalled = env['npm_lifecycle_event'] === undefined;
  const executable = isInstalled ? 'tserf' : 'npx --no tserf';
  const to = ({ rpcPort }: typeof first) =>
    rpcPort === defaultPort ? '' : ` -rpc-addr=${HOST}:${rpcPort}`;
  const agent = `${executable} agent -node=mine -bind=${HOST}:${last.gossipPort + 1}`;
  const addresses = `-rpc-addr=${HOST}:${last.rpcPort + 1} -join=${HOST}:${first.gossipPort}`;
  const rows = [
    [`${executable} members${to(first)}`, 'list the members'],
    [`${executable} event${to(first)} hello world`, 'broadcast an event'],
    [`${executable} leave${to(last)}`, `make ${last.name} leave`],
    [`${executable} members -tag role=web${to(first)}`, 'list the web servers'],
    [`${executable} monitor${to(first)}`, `watch the log of ${first.name}`],
    // cmd.exe and PowerShell use different line continuation characters.
    ...(process.platform === 'win32'
      ? [[`${agent} ${addresses}`]]
      : [[`${agent} \\`], [`  ${addresses}`, 'add a member']]),
  ];
  const cells = rows.map(([command, effect]): Cell[] => {
    const cell: Cell = [` ${command}`, paint.cyan];
    return effect === undefined ? [cell] : [cell, [effect, paint.dim]];
  });
  const place = isInstalled ? '' : `, in ${process.cwd()}`;
  return [[[` Try in another terminal${place}`, paint.bold]], ...alignCells(cells)];
}
