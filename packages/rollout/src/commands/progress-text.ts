import type { Io } from '@tserf/command';
import { alignColumns, countNodes, printLine, showText, showValue } from '@tserf/command';
import type { Progress } from '../protocol/progress.js';

type Node = Progress['nodes'][number];

/** What the operator reads when a node does not say what it does. */
const words: Readonly<Record<Node['state'], string>> = {
  new: 'waiting',
  preparing: 'preparing',
  waiting: 'waiting',
  working: 'changing',
  checking: 'checked once more',
  undoing: 'rolling back',
  done: 'done',
  unchanged: 'has it already',
  failed: 'failed',
  undone: 'rolled back',
  'undo failed': 'rollback failed',
  absent: 'left out',
};

const isOver = ({ state }: Node) =>
  ['done', 'unchanged', 'failed', 'undone', 'undo failed', 'absent'].includes(state);

function textOf({ state, phase }: Node): string {
  const hasPhase = state === 'preparing' || state === 'working';
  return (hasPhase && phase) || words[state];
}

/** Shows a rollout that runs: redrawn in place on a terminal, and otherwise as one line for each node when it is over. */
export function openRolloutView({ stdout }: Pick<Io, 'stdout'>): (progress: Progress) => void {
  let drawn = '';
  const last = new Map<string, string>();
  const printNews = (key: string, text: string) => {
    if (last.get(key) !== text) printLine(stdout, text);
    last.set(key, text);
  };
  return (progress) => {
    const { nodes } = progress;
    if (stdout.isTTY !== true) {
      // Before there is a spec, it is not known who takes part.
      if (progress.spec !== undefined)
        printNews('', `${titleOf(progress)}: ${countNodes(nodes.length)}`);
      for (const node of nodes.filter(isOver))
        printNews(node.name, `  ${showValue(node.name)}: ${words[node.state]}`);
      return;
    }
    const room = (stdout.rows || 24) - 3;
    const shown = nodes.length <= room ? nodes : nodes.filter((node) => !isOver(node));
    const title = `${titleOf(progress)}: ${currentNodes(nodes)} of ${countNodes(nodes.length)} done`;
    const width = (stdout.columns || 80) - 1;
    const lines = [title, ...nodeLines(shown.slice(0, room))];
    const next = lines.map((line) => `${line.slice(0, width)}\n`).join('');
    if (next === drawn) return;
    const up = drawn.split('\n').length - 1;
    stdout.write(`${up === 0 ? '' : `\x1b[${up}A\x1b[J`}${next}`);
    drawn = next;
  };
}

/** How a rollout ended, with the reason and the last output of each node that failed or was left out. */
export function resultText(progress: Progress): string {
  const problems = progress.nodes.filter(({ reason }) => reason !== undefined);
  const details = nodeLines(problems).flatMap((line, index) => {
    const { reason = '', output = '' } = problems[index] ?? {};
    const printed = output === '' ? [] : showText(output).trimEnd().split('\n');
    return [`${line}: ${showValue(reason)}`, ...printed.map((each) => `    | ${each}`)];
  });
  const away = progress.away.map(showValue).join(', ');
  const isLater = away !== '' && progress.end?.result === 'succeeded';
  const later = isLater ? [`Away, and changed when they return: ${away}`] : [];
  return [summaryOf(progress), ...details, ...later].join('\n');
}

function summaryOf(progress: Progress): string {
  const { nodes, end } = progress;
  const title = titleOf(progress);
  const count = (...states: readonly Node['state'][]) =>
    nodes.filter(({ state }) => states.includes(state)).length;
  const current = currentNodes(nodes);
  const failed = count('failed', 'undo failed');
  const undone = count('undone');
  const reason = showText(end?.reason ?? '');
  if (end?.result === 'interrupted')
    return `${title} was interrupted: ${reason}\nThe nodes finish their current step, and then return to the desired state. To change that, repeat the command.`;
  if (end?.result === 'succeeded') return `${title} succeeded on ${countNodes(current)}`;
  if (failed === 0) return `${title} failed: ${reason}`;
  const others = undone === 0 ? 'no other node has changed' : `${countNodes(undone)} rolled back`;
  return `${title} failed on ${countNodes(failed)}; ${others}`;
}

const currentNodes = (nodes: readonly Node[]) =>
  nodes.filter(({ state }) => state === 'done' || state === 'unchanged').length;

/** Such as `shop 1.2.3`. */
function titleOf({ resource, version, action }: Progress): string {
  return showValue(
    action === 'rollback' ? `Rollback of ${resource} to ${version}` : `${resource} ${version}`,
  );
}

function nodeLines(nodes: readonly Node[]): readonly string[] {
  const rows = nodes.map((node) => [`  ${showValue(node.name)}`, showValue(textOf(node))]);
  return rows.length === 0 ? [] : alignColumns(rows).split('\n');
}
