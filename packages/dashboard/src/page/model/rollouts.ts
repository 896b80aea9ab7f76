import { releaseName } from '../../api/phrases.js';
import type { Resource, Rollout } from '../../api/schemas.js';
import { count, dayMs, figure, hourMs } from '../format/words.js';

export type RolloutNode = Rollout['nodes'][number];

export type NodeState = RolloutNode['state'];

/** Whether a rollout installs a version, unlike a restart or a start. */
export const hasVersion = ({ action }: Rollout) => action !== 'restart' && action !== 'start';

/** Names a rollout's subject, such as `shop 2.8.0`, or just `shop` for a restart. */
export const subjectOf = (name: string, rollout: Rollout | undefined) =>
  releaseName(name, rollout && hasVersion(rollout) ? rollout.version : '');

export const nounOf = (rollout: Rollout) => (hasVersion(rollout) ? 'rollout' : rollout.action);

/** Returns a phrase such as `rollout of 2.8.0` or `restart`. */
export const phraseOf = (rollout: Rollout) =>
  hasVersion(rollout) ? `rollout of ${rollout.version}` : rollout.action;

/** Includes the kind, because resources of different kinds can have the same name. */
export const keyOf = ({ kind, name }: Resource) => `${kind.plugin}/${name}`;

export const runningRollout = ({ rollout }: Resource) => (rollout?.end ? undefined : rollout);

/** Returns the most recent rollout if it finished without succeeding. */
export const brokenRollout = ({ rollout }: Resource) =>
  rollout?.end && rollout.end.result !== 'succeeded' ? { ...rollout, end: rollout.end } : undefined;

/** Whether a rollout finished with every node back on its previous version. */
export const wasRolledBack = (rollout: Rollout) =>
  (rollout.end?.result === 'failed' || rollout.end?.result === 'canceled') &&
  countOf(rollout, 'applying', 'done', 'unhealthy', 'reverting', 'undoing', 'undo-failed') === 0;

/**
 * Returns the most recent rollout if it failed recently, meaning within an hour if it was rolled
 * back and within a day otherwise.
 */
export function recentFailure(resource: Resource, nowMs: number) {
  const rollout = brokenRollout(resource);
  if (!rollout) return undefined;
  return nowMs - rollout.end.at < (wasRolledBack(rollout) ? hourMs : dayMs) ? rollout : undefined;
}

const failedStates: readonly NodeState[] = ['failed', 'unhealthy', 'undo-failed'];

export const failuresOf = ({ nodes }: Rollout) =>
  nodes.filter(({ state }) => failedStates.includes(state));

/**
 * Counts the targets in these states. Uses `counts`, because a large rollout doesn't list every
 * node.
 */
export const countOf = ({ counts }: Rollout, ...states: readonly NodeState[]) =>
  states.reduce((sum, state) => sum + (counts[state] ?? 0), 0);

export const failureCount = (rollout: Rollout) => countOf(rollout, ...failedStates);

/** Counts the targets that take part in the rollout. */
export function participantCount(rollout: Rollout): number {
  const all = Object.values(rollout.counts).reduce((sum, each) => sum + each, 0);
  return all - countOf(rollout, 'skipped', 'unreachable', 'rejected');
}

/** Describes what a running rollout is currently doing. */
export function activityText(rollout: Rollout): string {
  if (!hasVersion(rollout)) return `is being ${rollout.action}ed`;
  if (rollout.migration?.state === 'running') return 'is migrating';
  if (countOf(rollout, 'undoing', 'undone', 'undo-failed') > 0) return 'is being rolled back';
  return rollout.pausedUntil === undefined ? 'is being installed' : 'is waiting to be promoted';
}

/** Describes a rollout's progress, such as `4 of 7 nodes have it`. */
export function progressText(rollout: Rollout): string {
  const all = participantCount(rollout);
  const have = countOf(rollout, 'done', 'unchanged');
  if (all === 0) return 'no node has started';
  return `${figure(have)} of ${count(all)} ${have === 1 ? 'has' : 'have'} ${hasVersion(rollout) ? 'it' : `${rollout.action}ed`}`;
}

export const resultWords = {
  succeeded: 'succeeded',
  incomplete: 'is incomplete',
  failed: 'failed',
  canceled: 'was canceled',
  interrupted: 'was interrupted',
  unknown: 'ended with an unknown result',
};
