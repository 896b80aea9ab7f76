// The group that may use Docker's socket. See docs/internals/threat-model.md, "The user tserf is not root".
import { existsSync } from 'node:fs';
import { replaceFile } from '@tserf/agent/plugin';
import { attempt, run } from './programs.js';
import { records } from './protocol.js';

export const hasDockerGroup = () => attempt(['getent', 'group', 'docker']).isOk;

export function isInDockerGroup(): boolean {
  return run(['id', '--groups', '--name', 'tserf']).stdout.split(/\s/).includes('docker');
}

/** Takes effect at the agent's next start. */
export async function joinDockerGroup(): Promise<void> {
  await record('yes');
  run(['gpasswd', '--add', 'tserf', 'docker']);
}

/** Takes effect at the agent's next start. */
export async function leaveDockerGroup(): Promise<void> {
  if (isInDockerGroup()) run(['gpasswd', '--delete', 'tserf', 'docker']);
  await record('no');
}

/** Makes sure that a membership that the administrator adds from now on is known as theirs. */
export async function startDockerGroupRecord(): Promise<void> {
  if (!existsSync(records.dockerGroup) && !isInDockerGroup()) await record('no');
}

const record = (isAdded: 'yes' | 'no') => replaceFile(records.dockerGroup, `${isAdded}\n`, 0o644);
