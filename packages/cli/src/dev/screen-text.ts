import type { MemberRecord } from '@tserf/client';
import { showValue } from '@tserf/command';
import { defaultPort, formatTags, sortedByName, wrapWords } from '@tserf/command/experimental';
import type { ScreenSize } from '@tserf/command/terminal';
import {
  alignCells,
  type Cell,
  joinCells,
  noColors,
  type Paint,
  paintStatus,
} from '@tserf/command/terminal';
import { joinHostPort, shellWord } from '@tserf/core/internal';
import type { DevNode } from './cluster.js';
import { HOST } from './ports.js';
import type { HandlerSource } from './protocol.js';
import type { DevScenario } from './scenario.js';
import { envPath } from './temp-dir.js';

/** Everything that the screen shows. */
export interface DevState {
  readonly source: HandlerSource;
  /** The cluster's temporary directory. */
  readonly dir: string;
  readonly scenario?: DevScenario | undefined;
  readonly nodes: readonly DevNode[];
  readonly members: readonly MemberRecord[];
  /** Newest last. */
  readonly lines: readonly DevLine[];
  readonly upSeconds: number;
}

export interface DevLine {
  /** Absent from a scenario's output. `time` is the wall-clock time, `HH:MM:SS`. */
  readonly event?: { readonly time: string; readonly what: string };
  readonly text: string;
}

/** On a small terminal, the suggested commands are hidden unless this many events still fit. */
const MIN_EVENTS = 2;

const SUGGESTIONS: DevScenario['suggestions'] = [
  ['members -tag role=web', 'list the web servers'],
  ['event hello world', 'broadcast an event'],
  ['monitor', "watch an agent's log"],
  ['dashboard', 'sign in, to send from the dashboard'],
];

/** Renders the whole screen, truncated to the terminal size. */
export function renderScreen(
  state: DevState,
  { columns, rows }: ScreenSize,
  paint: Paint,
): string[] {
  const head: Cell[][] = [
    [
      [
        ` ${state.nodes[0]?.state === 'running' ? dashboardLine(state) : 'No dashboard without dev-1'}`,
        paint.cyan,
      ],
      [` ·${title(state)}`, paint.bold],
    ],
    ...sourceLines(state).map((line): Cell[] => [[` ${line}`]]),
    [],
    ...memberRows(state, paint),
    [],
  ];
  const foot = [[], keyCells(state, paint)];
  const free = rows - head.length - foot.length;
  const all = [[], ...commandRows(state, paint)];
  const commands = all.length <= free - MIN_EVENTS ? all : [];
  const room = Math.max(0, free - commands.length);
  const events = newestRows(state.lines, { columns: columns - 2, rows: room }, paint);
  const screen: Cell[][] = [
    ...head,
    ...events.map((cells): Cell[] => [[' '], ...cells]),
    ...Array.from({ length: room - events.length }, () => []),
    ...commands,
    ...foot,
  ];
  return screen.slice(0, rows).map((line) => joinCells(line, columns));
}

/** Formats the first lines of plain output. */
export function heading(state: DevState): string {
  return [dashboardLine(state), ...sourceLines(state)].join('\n');
}

/** Formats the members and the suggested commands for plain output. */
export function introduction(state: DevState, paint: Paint): string {
  const rows: Cell[][] = [
    [],
    ...memberRows(state, paint),
    [],
    ...commandRows(state, paint),
    [],
    [[' Events, until Ctrl-C:']],
  ];
  return rows.map((row) => joinCells(row)).join('\n');
}

export function formatMembers(state: DevState): string[] {
  return memberRows(state, noColors).map((row) => joinCells(row));
}

/** Formats an event for plain output. */
export function formatLine(line: DevLine, paint: Paint): string {
  return joinCells(lineRows(line, Number.POSITIVE_INFINITY, paint).flat()).trimEnd();
}

export function shellSetup(dir: string): string {
  return `. ${shellWord(envPath(dir))}`;
}

/** Addresses a command to a running agent, even in a terminal that has skipped `shellSetup`. */
export function commandLine(command: string, nodes: readonly DevNode[]): string {
  const node = nodes.find(({ state }) => state === 'running') ?? nodes[0];
  const port = node?.spec.rpcPort;
  if (node === nodes[0] && port === defaultPort) return `tserf ${command}`;
  // Serf's commands take flags only before their arguments.
  return `tserf ${command.replace(/^\S+/, `$& -rpc-addr=${HOST}:${port}`)}`;
}

function dashboardLine({ nodes }: DevState): string {
  return `Dashboard: http://${HOST}:${nodes[0]?.spec.httpPort}`;
}

function sourceLines({ source }: DevState): string[] {
  if (source.type === 'default') return [];
  const name = source.type === 'file' ? `Configuration: ${source.path}` : `Plugin: ${source.use}`;
  return [`${name} (the agents restart when you edit it)`];
}

function keyCells({ nodes, scenario }: DevState, paint: Paint): Cell[] {
  const actions = Object.entries(scenario?.actions ?? {}).map(([key, { label }]) => [key, label]);
  const digits = nodes.length > 1 ? `1-${nodes.length}` : '1';
  const keys = [...actions, [digits, 'crash/start'], ['r', 'restart'], ['q', 'quit']];
  return keys.flatMap(([key, label], index): Cell[] => [
    [index === 0 ? ' ' : ' · ', paint.dim],
    [`${key} `, (text) => paint.bold(paint.yellow(text))],
    [`${label}`],
  ]);
}

function title({ nodes, upSeconds }: DevState): string {
  const running = nodes.filter(({ state }) => state === 'running').length;
  const minutes = Math.floor(upSeconds / 60);
  const seconds = String(Math.floor(upSeconds % 60)).padStart(2, '0');
  return ` ${running} of ${nodes.length} agents running · up ${minutes}:${seconds}`;
}

/** Returns one row for each member and for each agent that is not a member, sorted by name. */
function memberRows({ nodes, members, scenario }: DevState, paint: Paint): Cell[][] {
  const columns = scenario?.columns ?? {};
  const known = members.map(({ name, status, address, port, tags }) => ({
    name: showValue(name),
    status,
    tags: showValue(formatTags(tags)),
    gossip: joinHostPort(address, port),
  }));
  const gossipOf = ({ spec }: DevNode) => `${HOST}:${spec.gossipPort}`;
  const stopped = nodes
    .filter((node) => known.every(({ gossip }) => gossip !== gossipOf(node)))
    .map((node) => ({
      name: node.spec.name,
      status: node.state,
      tags: '',
      gossip: gossipOf(node),
    }));
  const rows = sortedByName([...known, ...stopped]).map(
    ({ name, status, gossip, tags }): Cell[] => {
      const own = nodes.find((node) => gossipOf(node) === gossip);
      const rpc = own === undefined ? '-' : `${HOST}:${own.spec.rpcPort}`;
      const paintCell = (text: string) => paintStatus(status, text, paint);
      const extra = Object.values(columns).map(
        (read): Cell => [own === undefined ? '-' : showValue(read(own)), paint.bold],
      );
      return [[` ${name}`], [status, paintCell], ...extra, [gossip], [rpc], [tags]];
    },
  );
  const titles = [' NAME', 'STATUS', ...Object.keys(columns), 'GOSSIP', 'RPC', 'TAGS'];
  return alignCells([titles.map((text): Cell => [text, paint.dim]), ...rows]);
}

/** Fits the longest event type, `member-failed`. */
const WHAT_WIDTH = 15;

/** Returns the newest rows that fit. The last command stays on top while its output is visible. */
function newestRows(lines: readonly DevLine[], { columns, rows }: ScreenSize, paint: Paint) {
  const wrap = (some: readonly DevLine[]) => some.flatMap((line) => lineRows(line, columns, paint));
  const all = wrap(lines.slice(-rows));
  const newest = all.slice(Math.max(0, all.length - rows));
  const index = lines.findLastIndex(isCommand);
  if (index < 0 || wrap(lines.slice(index)).length <= rows) return newest;
  const laterEvents = lines.slice(lines.findLastIndex(({ event }) => event === undefined) + 1);
  if (wrap(laterEvents).length >= rows - 1) return newest;
  const command = wrap(lines.slice(index, index + 1));
  return [...command, ...newest.slice(command.length)].slice(0, rows);
}

function isCommand({ event, text }: DevLine): boolean {
  return event === undefined && text.startsWith('$ ');
}

/** Wraps a line, because the end of an error says what to do. */
function lineRows({ event, text }: DevLine, width: number, paint: Paint): Cell[][] {
  if (event === undefined) {
    const color = isCommand({ text }) ? paint.bold : undefined;
    return wrapWords(text, width).map((part) => [[part, color]]);
  }
  const { time, what } = event;
  const prefix: Cell[] = [
    [`${time}  `, paint.dim],
    [what.padEnd(WHAT_WIDTH), colorOf(what, paint)],
  ];
  const indent = ' '.repeat(time.length + 2 + WHAT_WIDTH);
  return wrapWords(text, width - indent.length).map((part, index) =>
    index === 0 ? [...prefix, [part]] : [[indent + part]],
  );
}

function colorOf(what: string, paint: Paint): (text: string) => string {
  if (what === 'member-join') return paint.green;
  if (what === 'member-failed' || what === 'error') return paint.red;
  return what.startsWith('member-') ? paint.yellow : paint.cyan;
}

/** Returns suggested commands to paste into another terminal. */
function commandRows({ nodes, dir, scenario }: DevState, paint: Paint): Cell[][] {
  const title: Cell[] =
    process.platform === 'win32'
      ? [[' Try in another terminal:', paint.bold]]
      : [
          [' In another terminal, first run:  ', paint.bold],
          [shellSetup(dir), paint.cyan],
        ];
  const rows = (scenario?.suggestions ?? SUGGESTIONS).map(([command, effect]): Cell[] => [
    [` ${commandLine(command, nodes)}`, paint.cyan],
    [effect, paint.dim],
  ]);
  return [title, ...alignCells(rows)];
}
