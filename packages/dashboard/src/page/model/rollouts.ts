import type { Resource, Rollout } from '../../api/schemas.js';
import { count, figure } from '../format/words.js';

export type RolloutNode = Rollout['nodes'][number];

/** `shop 2.8.0`. Of a file's path, only the name is left. */
export const releaseName = (name: string, version = '') =>
  `${name.slice(name.lastIndexOf('/') + 1)} ${version}`.trim();

/** Two kinds can have a resource with the same name. */
export const keyOf = ({ kind, name }: Resource) => `${kind.plugin}/${name}`;

export const runningRollout = ({ rollout }: Resource) => (rollout?.end ? undefined : rollout);

/** The last rollout, if it has ended without success. */
export const brokenRollout = ({ rollout }: Resource) =>
  rollout?.end && rollout.end.result !== 'succeeded' ? { ...rollout, end: rollout.end } : undefined;

export const failuresOf = ({ nodes }: Rollout) =>
  nodes.filter(({ state }) => state === 'failed' || state === 'undo failed');

export const participants = ({ nodes }: Rollout) => nodes.filter(({ state }) => state !== 'absent');

/** What happens with the version of a rollout that runs. */
export const activityText = ({ nodes }: Rollout) =>
  nodes.some(({ state }) => state.startsWith('undo'))
    ? 'is being rolled back'
    : 'is being installed';

/** `4 of 7 nodes have it` */
export function progressText(rollout: Rollout): string {
  const all = participants(rollout);
  const have = all.filter(({ state }) => ['done', 'checking', 'unchanged'].includes(state)).length;
  if (all.length === 0) return 'no node has started';
  return `${figure(have)} of ${count(all.length)} ${have === 1 ? 'has' : 'have'} it`;
}

export const resultWords = {
  succeeded: 'succeeded',
  failed: 'failed',
  interrupted: 'was interrupted',
};
