import type { NodeState } from '../protocol/progress.js';

export interface PlannedNode {
  readonly name: string;
  readonly state: NodeState;
  /** Its service does not work at the moment, maybe because of an earlier rollout. */
  readonly isUnavailable: boolean;
  /** A canary that has been checked once more. */
  readonly isConfirmed: boolean;
}

export interface Limits {
  readonly canary: number;
  /** How many nodes may be unavailable at the same time. */
  readonly batch: number;
  readonly maxFailures: number;
  /** Whether the nodes roll back when the rollout fails. */
  readonly undoes: boolean;
}

/** What to do next: start a step on these nodes (none while the rollout has to wait), or finish. */
export type Decision =
  | { readonly type: 'prepare' | 'apply' | 'check' | 'undo'; readonly nodes: readonly string[] }
  | { readonly type: 'end'; readonly result: 'succeeded' | 'failed' };

/** How many nodes fetch the content at the same time. */
const preparingLimit = 50;

const busyStates: ReadonlySet<NodeState> = new Set(['working', 'checking', 'undoing']);

/** Whether a node changes, or is checked. */
const isBusy = ({ state }: PlannedNode) => busyStates.has(state);

const isAbsent = ({ state }: PlannedNode) => state === 'absent';

/** Decides the next step of a rollout. `nodes` are in the order in which they are updated. */
export function decide(limits: Limits, nodes: readonly PlannedNode[]): Decision {
  const named = (...states: readonly NodeState[]) =>
    nodes.filter(({ state }) => states.includes(state)).map(({ name }) => name);
  const busy = nodes.filter(isBusy);
  const unavailable = nodes.filter((node) => node.isUnavailable || isBusy(node));
  const free = Math.max(0, limits.batch - unavailable.length);
  const canaries = nodes
    .filter((node) => node.state !== 'unchanged' && !isAbsent(node))
    .slice(0, limits.canary);

  const isLost =
    named('failed').length > limits.maxFailures || canaries.some(({ state }) => state === 'failed');
  if (isLost || named('undoing', 'undone', 'undo failed').length > 0) {
    const changed = limits.undoes ? named('done') : [];
    if (changed.length + busy.length === 0) return { type: 'end', result: 'failed' };
    return { type: 'undo', nodes: changed.slice(0, free) };
  }

  const fresh = named('new');
  const preparing = named('preparing');
  // A node that is still busy with an earlier change may take minutes. The others begin without it.
  if (
    fresh.length > 0 ||
    nodes.some(({ state, isUnavailable }) => state === 'preparing' && !isUnavailable)
  )
    return { type: 'prepare', nodes: fresh.slice(0, preparingLimit - preparing.length) };

  const waiting = named('waiting');
  if (preparing.length + waiting.length + busy.length === 0)
    return { type: 'end', result: nodes.every(isAbsent) ? 'failed' : 'succeeded' };
  const areCanariesDone = canaries.every(({ state }) => state === 'done');
  const unconfirmed = canaries.filter(({ isConfirmed }) => !isConfirmed);
  if (areCanariesDone && unconfirmed.length > 0 && waiting.length > 0)
    return { type: 'check', nodes: unconfirmed.map(({ name }) => name) };
  const candidates = areCanariesDone
    ? waiting
    : waiting.filter((name) => canaries.some((canary) => canary.name === name));
  return { type: 'apply', nodes: candidates.slice(0, free) };
}

/** The number of nodes that `25%` or `3` means: at least one. */
export function nodeCount(text: string, total: number): number {
  const number = Number.parseInt(text, 10);
  return Math.max(1, text.endsWith('%') ? Math.ceil((number / 100) * total) : number);
}
