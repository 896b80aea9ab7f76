// Decides whether the agent's user belongs in the group docker, which makes it root in effect. See
// docs/internals/threat-model.md, "The user tserf is not root".
import { shortList } from '@tserf/core/internal';
import { type Configuration, staysOnServer } from './configuration.js';
import type { Facts } from './facts.js';

export type DockerGroupPlan =
  | { readonly action: 'join' | 'leave' }
  /** `reason` explains a membership that the user may expect to end. */
  | { readonly action: 'keep'; readonly reason?: string };

const listLimit = 5;

/** Setup ends only a membership that it has added, and only once no container app needs it. */
export function planDockerGroup(
  facts: Facts,
  configuration: Configuration | undefined,
): DockerGroupPlan {
  const { dockerGroup, hasAddedDockerGroup, imageFiles, containers } = facts;
  // Files on the server don't count. The agent may be able to write them, and so make itself root.
  if (configuration?.hasContainers) return { action: dockerGroup === 'joined' ? 'keep' : 'join' };
  // Without a record, an earlier version has added it if that has written a container app.
  const isOwn =
    hasAddedDockerGroup ??
    (dockerGroup === 'joined' && imageFiles.some((name) => facts.files.has(name)));
  const files = imageFiles.filter((name) => staysOnServer(name, facts.files, configuration));
  if (!isOwn) {
    const isUnexplained =
      dockerGroup === 'joined' && hasAddedDockerGroup === undefined && files.length === 0;
    if (!isUnexplained) return { action: 'keep' };
    return kept(
      'you may have added it yourself (to end that, run "gpasswd --delete tserf docker" there, and restart the agent)',
    );
  }
  if (files.length > 0) {
    if (configuration === undefined) return { action: 'keep' };
    return kept(`there may be a container app in its ${shortList(files, listLimit)}`);
  }
  if (containers === 'unknown') return kept('Docker does not say which containers are running');
  if (containers.length === 0) return { action: 'leave' };
  return kept(
    `it still runs ${shortList(containers, listLimit)} (use "docker stop" there, and repeat this command)`,
  );
}

const kept = (reason: string): DockerGroupPlan => ({ action: 'keep', reason });
