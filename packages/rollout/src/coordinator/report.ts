import { type HistoryEntry, isInEffect } from '../protocol/history.js';
import { clipReason, sampleOf } from '../protocol/limits.js';
import {
  failedStates,
  type NodeProgress,
  type NodeState,
  type Outcome,
  outputsLimit,
  type Progress,
} from '../protocol/progress.js';
import { type RolloutSpec, versionOf } from '../protocol/spec.js';
import type { SavedRollout } from './saved-rollout.js';

/**
 * Suffixes that are appended to an unsuccessful rollout's reason to describe the state of its
 * migration.
 */
const migrationNotes = {
  running: '',
  skipped: '',
  failed: '',
  succeeded: '; the migration was not undone',
  unknown: '; the outcome of the migration is unknown',
};

/** The states of the live targets that never got to try a change. */
const excludedStates = ['rejected', 'unreachable'] as const;

/** The nodes that a history entry lists, other than for a failure. */
const listedStates: Partial<Record<Outcome['result'], readonly NodeState[]>> = {
  succeeded: ['done', 'unchanged'],
  incomplete: [...excludedStates, ...failedStates],
};

/** See `Participant`. */
interface TrafficFacts {
  readonly leftover?: string | undefined;
  readonly isUnconfirmed?: boolean | undefined;
}

/**
 * Judges a rollout that has run to its end. The exit code, the event, the history and the dashboard
 * all follow from this. `maxFailures` lets a rollout go on past failures, but doesn't excuse them.
 */
export function verdictOf(nodes: readonly (NodeProgress & TrafficFacts)[]): Outcome {
  const firstIn = (states: readonly NodeState[]) =>
    nodes.find(({ state }) => states.includes(state));
  const first = firstIn(failedStates) ?? firstIn(excludedStates);
  if (first !== undefined) return incomplete('nodes-left-out', first);
  const unmoved = nodes.find(({ leftover }) => leftover !== undefined);
  if (unmoved !== undefined)
    return incomplete('traffic-not-moved', { ...unmoved, reason: unmoved.leftover });
  const unconfirmed = nodes.find(({ isUnconfirmed }) => isUnconfirmed);
  return unconfirmed ? incomplete('traffic-unconfirmed', unconfirmed) : { result: 'succeeded' };
}

function incomplete(code: Outcome['code'], { name, reason }: NodeProgress): Outcome {
  return { result: 'incomplete', code, reason: clipReason(`${name}: ${reason}`) };
}

/** Builds the coordinator's progress report. It lists all targets, without paging. */
export function progressOf(
  spec: RolloutSpec,
  state: Omit<SavedRollout, 'nodes' | 'migration' | 'savedMs'>,
  {
    coordinator,
    nodes,
    migration,
    end,
  }: Pick<Progress, 'coordinator' | 'nodes' | 'migration' | 'end'>,
): Progress {
  const { id, resource } = spec;
  const { by, beganMs, unknown } = state;
  return {
    id,
    resource,
    version: versionOf(spec),
    by,
    beganMs,
    action: spec.type,
    coordinator,
    spec,
    replaces: state.replaces,
    nodeCount: nodes.length,
    nodes: withFewOutputs(nodes),
    unknown,
    downtime: state.downtime,
    migration,
    pausedUntilMs: pausedUntilMsOf(state),
    end,
  };
}

/** Returns when a rollout stops waiting to be promoted, or undefined if it is not waiting. */
export function pausedUntilMsOf(
  state: Pick<SavedRollout, 'stage' | 'isPromoted' | 'pausedUntilMs'>,
): number | undefined {
  return state.isPromoted || state.stage !== 'updating' ? undefined : state.pausedUntilMs;
}

/** Builds the history entry for a rollout that finished with this outcome. */
export function entryOf(
  progress: Progress,
  { result, reason }: Outcome,
  endedMs: number,
): HistoryEntry {
  const { id, resource, version, action, by, coordinator, beganMs, migration } = progress;
  const listed = listedStates[result] ?? [...failedStates, 'undo-failed'];
  const nodes = progress.nodes.filter(({ state }) => listed.includes(state));
  return {
    id,
    resource,
    version,
    action,
    by,
    coordinator,
    beganMs,
    endedMs,
    result,
    reason:
      reason &&
      clipReason(
        reason + (migration && !isInEffect(result) ? migrationNotes[migration.state] : ''),
      ),
    nodes: sampleOf(nodes.map(({ name }) => name)),
  };
}

function withFewOutputs(nodes: readonly NodeProgress[]): NodeProgress[] {
  const withOutput = nodes.filter(({ output }) => output !== undefined).slice(0, outputsLimit);
  return nodes.map((node) => (withOutput.includes(node) ? node : { ...node, output: undefined }));
}
