import type { Resource, Rollout } from '../../api/schemas.js';
import { count, dayMs, figure, hourMs } from '../format/words.js';

export type RolloutNode = Rollout['nodes'][number];

export type NodeState = RolloutNode['state'];

/** `shop 2.8.0`. Of a file's path, only the name is left. */
export const releaseName = (name: string, version = '') =>
  `${name.slice(name.lastIndexOf('/') + 1)} ${version}`.trim();

/** What a rollout is about: `shop 2.8.0`, or just `shop` for a restart. */
export const subjectOf = (name: string, rollout: Rollout | undefined) =>
  releaseName(name, rollout?.action === 'restart' ? '' : rollout?.version);

export const nounOf = ({ action }: Rollout) => (action === 'restart' ? 'restart' : 'rollout');

/** Two kinds can have a resource with the same name. */
export const keyOf = ({ kind, name }: Resource) => `${kind.plugin}/${name}`;

export const runningRollout = ({ rollout }: Resource) => (rollout?.end ? undefined : rollout);

/** The last rollout, if it has ended without success. */
export const brokenRollout = ({ rollout }: Resource) =>
  rollout?.end && rollout.end.result !== 'succeeded' ? { ...rollout, end: rollout.end } : undefined;

/** Whether a rollout has ended with every node on the version that it had before. */
export const wasRolledBack = (rollout: Rollout) =>
  (rollout.end?.result === 'failed' || rollout.end?.result === 'canceled') &&
  countOf(rollout, 'applying', 'checking', 'done', 'undoing', 'undo-failed') === 0;

/** The last rollout, while its failure is still news: for an hour if it was rolled back, and otherwise for a day. */
export function recentFailure(resource: Resource, nowMs: number) {
  const rollout = brokenRollout(resource);
  if (!rollout) return undefined;
  return nowMs - rollout.end.at < (wasRolledBack(rollout) ? hourMs : dayMs) ? rollout : undefined;
}

export const failuresOf = ({ nodes }: Rollout) =>
  nodes.filter(({ state }) => state === 'failed' || state === 'undo-failed');

/** How many targets are in these states. A large rollout does not list all of them. */
export const countOf = ({ counts }: Rollout, ...states: readonly NodeState[]) =>
  states.reduce((sum, state) => sum + (counts[state] ?? 0), 0);

export const failureCount = (rollout: Rollout) => countOf(rollout, 'failed', 'undo-failed');

/** How many targets take part. */
export function participantCount(rollout: Rollout): number {
  const all = Object.values(rollout.counts).reduce((sum, each) => sum + each, 0);
  return all - countOf(rollout, 'skipped', 'unreachable', 'rejected');
}

/** What happens with the version of a rollout that runs. */
export function activityText(rollout: Rollout): string {
  if (rollout.action === 'restart') return 'is being restarted';
  if (rollout.migration?.state === 'running') return 'is migrating';
  if (countOf(rollout, 'undoing', 'undone', 'undo-failed') > 0) return 'is being rolled back';
  return rollout.pausedUntil === undefined ? 'is being installed' : 'is waiting to be promoted';
}

/** `4 of 7 nodes have it` */
export function progressText(rollout: Rollout): string {
  const all = participantCount(rollout);
  const have = countOf(rollout, 'done', 'checking', 'unchanged');
  if (all === 0) return 'no node has started';
  return `${figure(have)} of ${count(all)} ${have === 1 ? 'has' : 'have'} ${rollout.action === 'restart' ? 'restarted' : 'it'}`;
}

export const resultWords = {
  succeeded: 'succeeded',
  failed: 'failed',
  canceled: 'was canceled',
  interrupted: 'was interrupted',
};
