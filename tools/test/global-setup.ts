import { randomUUID } from 'node:crypto';
import { build } from '../build/setup.mjs';
import { removeDockerLeftovers } from './docker-leftovers.mjs';

/** Builds and cleans up as `npm test` does, if Vitest was started directly, such as by an editor. */
export default async function setup() {
  if (process.env['TSERF_TEST_ID'] !== undefined) return undefined;
  const id = randomUUID();
  process.env['TSERF_TEST_ID'] = id;
  await build();
  return () => removeDockerLeftovers(id);
}
