import type { ServiceStop } from '@tserf/agent/experimental';
import type { Io } from '@tserf/command';
import { printLine, showText, showValue } from '@tserf/command';
import type { TextSink } from '@tserf/command/experimental';
import { alignColumns, countNodes, showDuration } from '@tserf/command/experimental';
import { isInEffect } from '../protocol/history.js';
import type { RolloutKind } from '../protocol/kind.js';
import { sampleOf, sampleText } from '../protocol/limits.js';
import {
  failedStates,
  type NodeProgress,
  type NodeState,
  type Progress,
} from '../protocol/progress.js';

/** The label for each state, shown when a node reports no phase. */
const stateLabels: Readonly<Record<NodeState, string>> = {
  queued: 'waiting',
  preparing: 'preparing',
  waiting: 'waiting',
  migrating: 'migrating',
  applying: 'changing',
  unhealthy: 'unhealthy',
  reverting: 'rolling back',
  undoing: 'rolling back',
  done: 'done',
  unchanged: 'already up to date',
  failed: 'failed',
  'still-down': 'still down',
  undone: 'rolled back',
  'undo-failed': 'rollback failed',
  skipped: 'skipped',
  unreachable: 'unreachable',
  rejected: 'rejected',
  unknown: 'unknown state',
};

/** In a rollback, "rolled back" would suggest the opposite of what has happened to the node. */
const rollbackLabels: typeof stateLabels = {
  ...stateLabels,
  undoing: 'reverting the rollback',
  undone: 'rollback reverted',
  'undo-failed': 'cannot revert the rollback',
};

const startLabels: typeof stateLabels = {
  ...stateLabels,
  reverting: 'stopping',
  undoing: 'stopping',
  unchanged: 'already running',
  undone: 'stopped again',
  'undo-failed': 'cannot stop again',
};

const labelsByAction = {
  update: stateLabels,
  rollback: rollbackLabels,
  restart: stateLabels,
  start: startLabels,
};

const activeStates: ReadonlySet<NodeState> = new Set([
  'queued',
  'preparing',
  'waiting',
  'migrating',
  'applying',
  'reverting',
  'undoing',
]);

/** Maximum number of problem nodes in the text result. `-format=json` lists all of them. */
const problemsLimit = 20;

/** Maximum number of different remarks on a terminal. */
const remarksLimit = 5;

/**
 * When the output is not a terminal, a progress line in which only a number has changed is
 * reprinted at most this often.
 */
const countIntervalMs = 10_000;

export const skippedMigrationText =
  'because this version was already migrated or rolled out. To run it, add -migrate-on=NODE.';

/** Indents the output of a command or a service, to go below the line about its node. */
export function outputLines(output: string | undefined, prefix = '    | '): string[] {
  const lines = output ? showText(output).replace(/\n+$/, '').split('\n') : [];
  return lines.map((line) => prefix + line);
}

export function downtimeText(downtime: string): string {
  return showValue(`Downtime: ${downtime}.`);
}

/** Returns a phrase such as `stopped by ada 5m ago`. */
export function stopText({ by, atMs }: ServiceStop): string {
  return `stopped by ${by} ${showDuration(Math.max(0, Date.now() - atMs))} ago`;
}

/** Abbreviates a rollout ID. */
export function shortId(rollout: string): string {
  return showValue(rollout.slice(0, 8));
}

/**
 * Returns a function that displays a running rollout. On a terminal, the display is redrawn in
 * place. Otherwise, a line is printed whenever a node enters a new phase or finishes. A `notice`
 * goes to stderr, above the display.
 */
export function openRolloutView({
  stdout,
  stderr,
}: Pick<Io, 'stdout' | 'stderr'>): (
  progress: Progress,
  footer: string | undefined,
  notice?: string,
) => void {
  let drawn = '';
  const printChange = changePrinter(stdout);
  function draw(next: string): void {
    if (next === drawn) return;
    const up = drawn.split('\n').length - 1;
    stdout.write(`${up === 0 ? '' : `\x1b[${up}A\x1b[J`}${next}`);
    drawn = next;
  }
  return (progress, footer, notice) => {
    if (notice !== undefined) {
      draw('');
      printLine(stderr, notice);
    }
    const { nodes, migration } = progress;
    const migrated =
      migration?.state === 'succeeded' ? [showValue(`Migrated on ${migration.node}`)] : [];
    if (stdout.isTTY !== true) {
      printChange('title', `${titleOf(progress)}: ${countNodes(nodes.length)}`);
      for (const { name, remark } of nodes)
        if (remark !== undefined) printChange(`remark ${name}`, showValue(`  ${name}: ${remark}`));
      for (const line of migrated) printChange('migration', line);
      for (const node of nodes) {
        const text = isActive(node) ? node.phase : labelOf(node.state, progress);
        if (text !== undefined)
          printChange(`node ${node.name}`, showValue(`  ${node.name}: ${text}`));
      }
      if (footer !== undefined) printChange('footer', footer);
      return;
    }
    const footerLines = [...remarkLines(nodes), ...migrated, ...(footer?.split('\n') ?? [])];
    const room = (stdout.rows || 24) - 3 - footerLines.length;
    const changing = nodes.filter(
      (node) => isActive(node) && stateLabels[node.state] !== 'waiting',
    );
    const shown = nodes.length <= room ? nodes : changing;
    const title = `${titleOf(progress)}: ${countInState(nodes, 'done', 'unchanged')} of ${countNodes(nodes.length)} done`;
    const width = (stdout.columns || 80) - 1;
    const clip = (line: string) => line.slice(0, width);
    const lines = [title, ...nodeLines(shown.slice(0, room), progress)].map(clip);
    // A remark may end in a path. It can wrap in the last view, because that is never erased.
    lines.push(...(progress.end === undefined ? footerLines.map(clip) : footerLines));
    draw(lines.map((line) => `${line}\n`).join(''));
  };
}

/** Returns instructions for a paused rollout, or undefined if it is not paused. */
export function pauseText(
  { pausedUntilMs, resource }: Progress,
  { command }: Pick<RolloutKind, 'command'>,
): string | undefined {
  if (pausedUntilMs === undefined) return undefined;
  const commandFor = (verb: string) => `tserf ${command} ${verb} ${showValue(resource)}`;
  const time = new Date(pausedUntilMs).toLocaleTimeString('en-US', { hourCycle: 'h23' });
  return [
    `Paused after the canary. Unless it is promoted by ${time}, the rollout will be canceled.`,
    `  To continue:  ${commandFor('promote')}`,
    `  To roll back: ${commandFor('cancel')}`,
  ].join('\n');
}

/** Says what a canceled rollout is still waiting for. */
export function cancelText({ nodes, end }: Progress): string | undefined {
  if (end !== undefined) return undefined;
  const migrating = nodes.find(({ state }) => state === 'migrating');
  if (migrating !== undefined)
    return `Waiting for the migration on ${showValue(migrating.name)}, which is never interrupted.`;
  const changing = nodes.filter(({ state }) => state === 'applying' || state === 'undoing');
  if (changing.length === 0) return undefined;
  const names = showValue(sampleText(sampleOf(changing.map(({ name }) => name))));
  const lastNode = nodes.length > 1 ? ' The last serving node of several is not restarted.' : '';
  return `Waiting for ${names} to roll back.\nA rollback's hooks are never interrupted.${lastNode}`;
}

/**
 * Describes a rollout's result, including the reason and last output of each node that failed or
 * was excluded.
 */
export function resultText(progress: Progress): string {
  const all = progress.nodes.filter(({ reason }) => reason !== undefined);
  const problems = all
    .toSorted((a, b) => Number(a.state === 'skipped') - Number(b.state === 'skipped'))
    .slice(0, problemsLimit);
  const details = nodeLines(problems, progress).flatMap((line, index) => {
    const { reason = '', output = '' } = problems[index] ?? {};
    return [`${line}: ${showValue(reason)}`, ...outputLines(output)];
  });
  const more = all.length > problems.length ? [`  and ${all.length - problems.length} more`] : [];
  return [
    summaryOf(progress),
    ...details,
    ...more,
    ...skippedMigrationNoteOf(progress),
    ...outlookOf(progress),
    ...migrationNoteOf(progress),
  ].join('\n');
}

/**
 * Returns a note about members that are down or unresponsive. Without `-to`, these members are not
 * counted as targets, because there is no way to tell whether they have the resource.
 */
export function unknownNote({ action, end, unknown }: Progress): string | undefined {
  if (!isInEffect(end?.result) || unknown.count === 0) return undefined;
  const names = showValue(sampleText(unknown));
  if (action === 'restart') return `Could not reach ${names}, so nothing was restarted there.`;
  const outlook = unknown.count === 1 ? 'If it has the plugin, it' : 'Those that have the plugin';
  return `Could not reach ${names}. ${outlook} will catch up later.`;
}

/** Says what the nodes will run if a rollout ends without a commit. */
export function fallbackText({ action, spec, replaces = [] }: Progress): string {
  if (action === 'restart') return 'no more nodes are restarted';
  if (action === 'start') return 'the nodes that were stopped stay stopped';
  if (replaces.length > 0) return `the nodes keep or return to ${showValue(replaces.join(' or '))}`;
  return spec.type === 'update' && spec.before === undefined
    ? 'the nodes keep their current state, because there is no earlier version'
    : 'the nodes keep or return to the desired state';
}

/** Returns a function that prints a line if it differs from the last one with the same key. */
function changePrinter(sink: TextSink): (key: string, text: string) => void {
  const printed = new Map<string, { readonly text: string; readonly atMs: number }>();
  const withoutNumbers = (text: string) => text.replace(/\d+/g, '');
  return (key, text) => {
    const last = printed.get(key);
    const atMs = performance.now();
    const isSamePhase = last !== undefined && withoutNumbers(last.text) === withoutNumbers(text);
    if (isSamePhase && (last.text === text || atMs - last.atMs < countIntervalMs)) return;
    printLine(sink, text);
    printed.set(key, { text, atMs });
  };
}

function summaryOf(progress: Progress): string {
  const { nodes, end } = progress;
  const title = titleOf(progress);
  const reason = showText(end?.reason ?? '');
  if (isInEffect(end?.result)) {
    const current = countInState(nodes, 'done', 'unchanged');
    const where =
      current === nodes.length ? countNodes(current) : `${current} of ${countNodes(nodes.length)}`;
    if (end?.result === 'succeeded') return `${title} succeeded on ${where}`;
    return `${title} is incomplete: it is in effect on ${where}${end?.code === 'unconfirmed' ? `, but ${reason}` : ''}`;
  }
  if (end?.code === 'migration-interrupted')
    return `${title} was stopped, because its migration was interrupted; no node has changed`;
  if (end?.code === 'migration-failed')
    return `${title} failed${progress.migration ? ' in its migration' : `: ${reason}`}; no node has changed`;
  if (end?.result === 'unknown')
    return `${title} ended with a result that this version of tserf doesn't know: ${reason}`;
  if (end?.result === 'interrupted') return `${title} was interrupted: ${reason}`;
  const effect = effectOf(progress);
  if (end?.code === 'pause-expired') return `${title} was canceled because ${reason}; ${effect}`;
  if (end?.result === 'canceled') return `${title} was ${reason}; ${effect}`;
  if (end?.code === 'last-serving-node')
    return `${title} was stopped to avoid downtime; ${effect}\n${reason}`;
  const failed = countInState(nodes, ...failedStates);
  if (failed > 0) return `${title} failed on ${countNodes(failed)}; ${effect}`;
  const isUntouched = countInState(nodes, 'done', 'undone', 'undo-failed') === 0;
  return `${title} failed: ${reason}${isUntouched ? '' : `; ${effect}`}`;
}

/** Describes an unsuccessful rollout's effect on the nodes that did not fail. */
function effectOf({ nodes, action }: Progress): string {
  const undone = countInState(nodes, 'undone');
  const kept = countInState(nodes, 'done', 'undo-failed');
  if (undone + kept === 0)
    return `no ${countInState(nodes, ...failedStates) === 0 ? '' : 'other '}node has changed`;
  if (action === 'restart') return `${countNodes(kept)} restarted`;
  const verb = { update: 'rolled back', rollback: 'reverted', start: 'stopped again' }[action];
  const parts = [
    ...(undone > 0 ? [`${countNodes(undone)} ${verb}`] : []),
    ...(kept > 0 ? [`${countNodes(kept)} not ${verb}`] : []),
  ];
  return parts.join(', ');
}

/** Describes what will happen next if the user does nothing. */
function outlookOf(progress: Progress): readonly string[] {
  const { nodes, end, version = '', action, spec } = progress;
  if (end?.result === 'unknown') return [];
  if (action === 'rollback' && !isInEffect(end?.result))
    return [
      `The rollback has not taken effect: ${fallbackText(progress)}. To retry, repeat the rollback.`,
    ];
  if (action === 'start' && !isInEffect(end?.result))
    return [`The start has not taken effect: ${fallbackText(progress)}.`];
  if (end?.code === 'migration-interrupted') return [];
  if (end?.code === 'traffic-not-moved')
    return [
      'Both versions keep running until every load balancer confirms the switch: see "tserf status".',
    ];
  if (end?.code === 'traffic-unconfirmed')
    return [
      'No load balancer has confirmed that visitors get it. Nothing was undone: see "tserf status".',
    ];
  if (action === 'restart')
    return end?.result === 'interrupted'
      ? [
          'The nodes will finish or undo their current step. To restart the remaining nodes, repeat the command.',
        ]
      : [];
  if (end?.result === 'interrupted') {
    const isFirst = spec.type === 'update' && spec.before === undefined;
    const next = isFirst
      ? 'keep their current state, because there is no earlier version'
      : 'then return to the desired state';
    return [
      `The nodes will finish or undo their current step, and ${next}. To retry the rollout, repeat the command.`,
    ];
  }
  if (isInEffect(end?.result)) return committedOutlookOf(progress);
  const kept = nodes
    .filter(({ state }) => state === 'done' || state === 'unhealthy')
    .map(({ name }) => showValue(name));
  if (kept.length === 0) return [];
  return [
    `Still on ${showValue(version)}: ${kept.slice(0, problemsLimit).join(', ')}. Nodes that are unreachable, or are the last ones serving, will roll back automatically once it is safe to do so.`,
  ];
}

/** Describes what will happen to the nodes on which a committed version does not work. */
function committedOutlookOf({ nodes, version }: Progress): readonly string[] {
  const lines: string[] = [];
  const catchingUp =
    version === undefined
      ? 'The other nodes will start it automatically.'
      : `Nodes that lack ${showValue(version)} will catch up automatically.`;
  if (countInState(nodes, 'skipped', 'unreachable', 'failed', 'unhealthy') > 0)
    lines.push(catchingUp);
  // These may have the version already, in which case there is nothing to catch up with.
  if (countInState(nodes, 'still-down') > 0)
    lines.push('Nodes that are still down may not recover by themselves: see "tserf status".');
  if (countInState(nodes, ...failedStates) > 0)
    lines.push(
      'Exiting with 1 because some nodes are not healthy on this version. To leave a broken node out, run "tserf maintenance NODE".',
    );
  return lines;
}

/**
 * Says that nodes have changed without a migration, which a malicious member can cause. For any
 * other result, the note would read like the remedy.
 */
function skippedMigrationNoteOf({ migration, end, nodes }: Progress): readonly string[] {
  const hasChanged = isInEffect(end?.result) && countInState(nodes, 'done', 'unhealthy') > 0;
  if (migration?.state !== 'skipped' || !hasChanged) return [];
  return [`The migration was skipped, ${skippedMigrationText}`];
}

/** Describes the state in which an unsuccessful rollout left its migration. */
function migrationNoteOf({ migration, end, version, spec }: Progress): readonly string[] {
  if (migration === undefined || migration.state === 'skipped' || isInEffect(end?.result))
    return [];
  const { node, state } = migration;
  const wasRequested = spec.type === 'update' && spec.migrateOn !== undefined;
  const unknown = `The outcome of the migration on ${node} is unknown, and it may still be running. Check its state before you retry. It is never retried automatically, but repeating the command runs it again.`;
  const notes = {
    succeeded: `The migration of ${version} has run on ${node}, and was not undone. Repeating the command ${wasRequested ? 'without -migrate-on ' : ''}does not run it again.`,
    failed:
      'Changes that the migration made before it failed were not undone. Repeating the command runs it again.',
    running: unknown,
    unknown,
  };
  return [showValue(notes[state])];
}

/** Nodes with the same remark share a line. */
function remarkLines(nodes: readonly NodeProgress[]): string[] {
  const remarks = new Set(nodes.flatMap(({ remark }) => remark ?? []));
  return [...remarks].slice(0, remarksLimit).map((remark) => {
    const names = nodes.filter((node) => node.remark === remark).map(({ name }) => name);
    return showValue(`${names.length === 1 ? names[0] : countNodes(names.length)}: ${remark}`);
  });
}

function isActive({ state }: NodeProgress): boolean {
  return activeStates.has(state);
}

export function countInState(
  nodes: readonly NodeProgress[],
  ...states: readonly NodeState[]
): number {
  return nodes.filter(({ state }) => states.includes(state)).length;
}

/** Returns a title such as `shop 1.2.3`. */
function titleOf({ resource, version, action }: Progress): string {
  const titles = {
    update: `${resource} ${version}`,
    rollback: `Rollback of ${resource} to ${version}`,
    restart: `Restart of ${resource}`,
    start: `Start of ${resource}`,
  };
  return showValue(titles[action]);
}

function labelOf(state: NodeState, { action }: Progress): string {
  return labelsByAction[action][state];
}

function nodeLines(nodes: readonly NodeProgress[], progress: Progress): readonly string[] {
  const rows = nodes.map(({ name, state, phase }) => [
    `  ${showValue(name)}`,
    showValue(phase ?? labelOf(state, progress)),
  ]);
  return rows.length === 0 ? [] : alignColumns(rows).split('\n');
}
