// The group that may use Docker's socket. See docs/internals/threat-model.md, "The user tserf is not root".
import { attempt, run } from './programs.js';

export const hasDockerGroup = () => attempt(['getent', 'group', 'docker']).isOk;

export function isInDockerGroup(): boolean {
  return run(['id', '--groups', '--name', 'tserf']).stdout.split(/\s/).includes('docker');
}

/** Takes effect at the agent's next start. */
export function joinDockerGroup(): void {
  run(['gpasswd', '--add', 'tserf', 'docker']);
}

export function leaveDockerGroup(): void {
  if (isInDockerGroup()) run(['gpasswd', '--delete', 'tserf', 'docker']);
}
