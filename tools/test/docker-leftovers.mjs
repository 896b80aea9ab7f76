import { spawnSync } from 'node:child_process';

/** Marks the servers, networks and images of a test run. Its value is the run's ID. */
export const runLabel = 'tserf-test-id';

/** Removes what a run has left in the Docker Engine, if there is one. */
export function removeDockerLeftovers(/** @type {string} */ id) {
  const list = ['ls', '--quiet', `--filter=label=${runLabel}=${id}`];
  remove(['container', ...list, '--all'], ['container', 'rm', '--force', '--volumes']);
  remove(['network', ...list], ['network', 'rm']);
  remove(['image', ...list], ['image', 'rm', '--force']);
}

function remove(/** @type {string[]} */ listing, /** @type {string[]} */ removal) {
  const ids = spawnSync('docker', listing, { encoding: 'utf8' }).stdout?.match(/\S+/g);
  if (ids) spawnSync('docker', [...removal, ...ids], { stdio: ['ignore', 'ignore', 'inherit'] });
}
