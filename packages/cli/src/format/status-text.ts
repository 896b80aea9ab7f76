import type {
  LeaseHolder,
  NodeSummary,
  ServiceInstance,
  ServiceSummary,
} from '@tserf/agent/experimental';
import type { ClusterStatus } from '@tserf/agent/plugin';
import { showValue } from '@tserf/command';
import { countNodes, fitTable, showDuration, wrapWords } from '@tserf/command/experimental';
import type { Paint } from '@tserf/command/terminal';
import { firstItems, shellWord, shortList } from '@tserf/core/internal';

export interface StatusReport {
  readonly status: ClusterStatus;
  readonly isSerfAgent: boolean;
  readonly rollouts: readonly RunningRollout[];
  /** The live nodes with services that did not list their rollouts. */
  readonly silent: readonly string[];
  /** What one of them has replied instead, if it runs an incompatible version. */
  readonly mismatch?: string | undefined;
}

export interface RunningRollout {
  readonly description: string;
  readonly coordinator: string;
  /** According to the coordinator's clock. */
  readonly sinceMs: number;
  readonly services: readonly string[];
  readonly isPaused: boolean;
  readonly cancel: LeaseHolder['cancel'];
}

/** Maximum number of nodes listed as needing attention, so that the status fits on one screen. */
const nodeLimit = 10;

/**
 * Beyond this limit, nodes in the same state are counted instead of named, and versions are elided.
 */
const nameLimit = 3;

const serfNote =
  'This agent runs Serf, which reports only failed nodes and the services in "down" tags. Connect to a tserf agent for the full status.';

const noServicesNote =
  'No services: deploy an app, or add "checks" to the handler "@tserf/handlers/uptime".';

type Color = 'red' | 'yellow' | 'green' | 'cyan' | 'dim';

interface Row {
  readonly cells: readonly string[];
  readonly color?: Color | undefined;
}

const levelColors = { critical: 'red', warning: 'yellow', notice: 'cyan', ok: 'green' } as const;

const serviceColors: Record<ServiceSummary['state'], Color | undefined> = {
  outage: 'red',
  unknown: 'yellow',
  degraded: 'yellow',
  starting: 'yellow',
  maintenance: 'cyan',
  unchecked: undefined,
  stopped: 'cyan',
  undeployed: 'dim',
  ok: undefined,
};

const siteColors = { up: undefined, down: 'red', unknown: 'dim' } as const;

const instanceWords: Partial<Record<ServiceInstance['state'], string>> = {
  empty: 'no release',
  stopping: 'still running',
  unchecked: 'no health check',
};

/** Formats the output of `tserf status` for the given terminal width. */
export function statusLines(
  report: StatusReport,
  columns: number | undefined,
  paint: Paint,
): string[] {
  const { status, isSerfAgent, rollouts, silent, mismatch } = report;
  const paragraph = (text: string, color: Color) =>
    wrapWords(showValue(text), columns || Number.POSITIVE_INFINITY).map(paint[color]);
  const table = (rows: readonly Row[]) =>
    fitTable(
      rows.map(({ cells }) => cells.map(showValue)),
      { columns },
    ).flatMap((lines, index) => {
      const color = rows[index]?.color;
      return color === undefined ? lines : lines.map(paint[color]);
    });

  const hasVersions = status.services.some(({ versions }) => versions.length > 0);
  const attention = attentionRows(report);
  const unlisted = attention.length - nodeLimit;
  const silence =
    mismatch === undefined ? `No response from ${shortList(silent, 1)}` : showValue(mismatch);
  const silenceNote = `${silence}, so a running rollout may be missing.`;
  const sections = [
    paragraph(status.headline.text, levelColors[status.headline.level]).map(paint.bold),
    table(status.services.map((service) => serviceRow(service, hasVersions, status.atMs))),
    table(status.services.flatMap(siteRows)),
    [
      ...table(attention.slice(0, nodeLimit)),
      ...(unlisted > 0 ? paragraph(`and ${unlisted} more: tserf uptime`, 'dim') : []),
    ],
    warningLines(status).flatMap((line) => paragraph(line, 'yellow')),
    mixedVersionLines(status).flatMap((line) => paragraph(line, 'cyan')),
    rollouts.flatMap((rollout) => paragraph(rolloutText(rollout, status), 'cyan')),
    silent.length > 0 ? paragraph(silenceNote, 'dim') : [],
    isSerfAgent ? paragraph(serfNote, 'dim') : [],
    !isSerfAgent && status.services.length === 0 ? paragraph(noServicesNote, 'dim') : [],
  ];
  return sections.flatMap((lines) => (lines.length === 0 ? [] : ['', ...lines])).slice(1);
}

function serviceRow(service: ServiceSummary, hasVersions: boolean, nowMs: number): Row {
  const { name, state, serving, total, versions } = service;
  const shown = [...versions.slice(0, nameLimit), ...(versions.length > nameLimit ? ['…'] : [])];
  const version = hasVersions ? [shown.join(', ') || '-'] : [];
  return {
    cells: [
      name,
      ...version,
      `${state === 'unknown' ? '?' : serving}/${total} serving`,
      exceptionsOf(service, nowMs),
    ],
    color: serviceColors[state],
  };
}

function siteRows({ name, stop, sites = [] }: ServiceSummary): Row[] {
  return sites.map(({ url, balancer, state, reason, hint }) => {
    // Without a server, a site gets no verdict unless its certificate or its balancer is at fault.
    const isStopped = stop !== undefined && state === 'unknown';
    const notes = (isStopped ? [hint] : [reason, hint]).filter(Boolean).join('; ');
    return {
      cells: [url, name, isStopped ? 'stopped' : `${state} on ${balancer}`, notes],
      color: siteColors[state],
    };
  });
}

/** Explains which nodes are not serving and why, such as `down on web-2; offline on web-3`. */
function exceptionsOf({ state, reason, stop, nodes }: ServiceSummary, nowMs: number): string {
  if (state === 'undeployed' && !nodes.some(({ isBuilding }) => isBuilding)) return 'not deployed';
  const usual = stop === undefined ? 'serving' : 'stopped';
  const wordOf = ({ state, isBuilding }: ServiceInstance) =>
    isBuilding ? 'building' : (instanceWords[state] ?? state);
  const words = new Set(nodes.filter(({ state }) => state !== usual).map(wordOf));
  const parts = [...words].map((word) => {
    const instances = nodes.filter((instance) => wordOf(instance) === word);
    const names = instances.map(({ node }) => node);
    const reasons = [...new Set(instances.flatMap(({ reason }) => reason ?? []))];
    const why = reasons.length === 0 ? '' : ` (${firstItems(reasons, nameLimit).join('; ')})`;
    const where = names.length > nameLimit ? countNodes(names.length) : names.join(', ');
    return `${word} on ${where}${why}`;
  });
  if (stop !== undefined)
    parts.unshift(`stopped by ${stop.by} ${showDuration(Math.max(0, nowMs - stop.atMs))} ago`);
  return [...parts, ...(reason === undefined ? [] : [reason])].join('; ');
}

/**
 * Each row shows a node, its problem, and a suggested command. Nodes with a service down come
 * first.
 */
function attentionRows({ status, isSerfAgent }: StatusReport): Row[] {
  const { services, nodes, atMs } = status;
  const down = new Map<string, string[]>();
  const lastNodes = new Map<string, number>();
  const listed = new Set(nodes.map(({ name }) => name));
  for (const service of services)
    for (const { node, state, sinceMs } of service.nodes) {
      if (state === 'down') down.set(node, [...(down.get(node) ?? []), service.name]);
      if (!listed.has(node)) lastNodes.set(node, sinceMs);
    }
  const remove = (node: string) => command(isSerfAgent ? 'force-leave' : 'retire', node);
  // A Serf agent doesn't report when the state changed.
  const ago = (sinceMs: number) => (isSerfAgent ? '' : ` ${showDuration(atMs - sinceMs)} ago`);

  const downRows = [...down].map(([node, names]): Row => {
    const what = names.length === 1 ? `${names[0]} is down` : `${names.length} services are down`;
    return { cells: [node, what, command('uptime', node)], color: 'yellow' };
  });
  const lastNodeRows = [...lastNodes].map(([node, sinceMs]): Row => {
    const remedy = `start a new node, or to remove its services: ${remove(node)}`;
    return { cells: [node, `gone${ago(sinceMs)}`, remedy], color: 'yellow' };
  });
  const nodeRows = nodes.flatMap((node): Row[] => {
    const { name, state, sinceMs, isOverdue } = node;
    if (state === 'maintenance') return [maintenanceRow(node, atMs)];
    if (state === 'alive') return [];
    const words = { failed: 'failed', stopped: 'shut down', unknown: 'entered an unknown state' };
    const what = `${words[state]}${ago(sinceMs)}`;
    const remedy = `start it, or: ${remove(name)}`;
    return [{ cells: [name, isOverdue ? `${what}, overdue` : what, remedy], color: 'yellow' }];
  });
  return [...downRows, ...lastNodeRows, ...nodeRows];
}

/** Nodes with the same warning share a line. */
function warningLines({ services, nodes }: ClusterStatus): string[] {
  const nodesByText = new Map<string, string[]>();
  for (const node of nodes)
    for (const { name, message } of node.warnings) {
      const text = `${name}: ${message}`;
      nodesByText.set(text, [...(nodesByText.get(text) ?? []), node.name]);
    }
  const ofNodes = [...nodesByText].map(
    ([text, names]) => `${shortList(names, nameLimit)}: ${text}`,
  );
  const unlisted = ofNodes.length - nodeLimit;
  return [
    ...services.flatMap(({ name, warnings }) =>
      warnings.map(({ message }) => `${name}: ${message}`),
    ),
    ...ofNodes.slice(0, nodeLimit),
    ...(unlisted > 0 ? [`and ${unlisted} more: tserf uptime`] : []),
  ];
}

/** Lists the nodes of each version of tserf, unless they all have the same one. */
function mixedVersionLines({ nodes }: ClusterStatus): string[] {
  const namesByVersion = new Map<string, string[]>();
  for (const { name, isAlive, tserfVersion } of nodes) {
    if (tserfVersion === undefined) continue;
    const names = namesByVersion.get(tserfVersion) ?? [];
    names.push(isAlive ? name : `${name} (offline)`);
    namesByVersion.set(tserfVersion, names);
  }
  if (namesByVersion.size < 2) return [];
  const lines = [...namesByVersion]
    .sort(([a], [b]) => b.localeCompare(a, 'en', { numeric: true }))
    .map(([version, names]) => `${version} on ${shortList(names, nodeLimit)}`);
  return ['The nodes run different versions of tserf:', ...firstItems(lines, nodeLimit)];
}

function maintenanceRow({ name, maintenance, isAlive }: NodeSummary, nowMs: number): Row {
  const { by, untilMs = nowMs, reason } = maintenance ?? {};
  const why = reason === undefined ? `by ${by}` : `${reason}, by ${by}`;
  const left = `maintenance, ${isAlive ? '' : 'off, '}${showDuration(untilMs - nowMs)} left`;
  return {
    cells: [name, left, `${why}; when done: ${command('maintenance end', name)}`],
    color: 'cyan',
  };
}

function rolloutText(rollout: RunningRollout, { atMs }: ClusterStatus): string {
  const { description, coordinator, sinceMs, isPaused, cancel } = rollout;
  if (!isPaused || cancel === undefined)
    return `Running: ${description}, for ${showDuration(atMs - sinceMs)}, from ${coordinator}`;
  const run = (verb: string) => command(`${cancel.command} ${verb}`, cancel.resource);
  return `Paused: ${description}; to go on: ${run('promote')}; to undo it: ${run('cancel')}`;
}

/**
 * Builds a suggested command. The node name is quoted, because members choose their own names and
 * the line is meant to be pasted into a shell.
 */
function command(words: string, node: string): string {
  return `tserf ${words} ${node.startsWith('-') ? '-- ' : ''}${shellWord(node)}`;
}
