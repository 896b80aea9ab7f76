// @module-tag nightly
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  LargeCluster,
  largestMessageBytes,
  transferredEntries,
} from '../../harness/large-cluster.ts';

/*
 * Large enough to overflow a page of progress and a list of sources. `npm run bench -- rollout`
 * does the same with 2,000 members.
 */
const size = 300;

let cluster: LargeCluster;

beforeAll(async () => {
  cluster = await LargeCluster.start(size);
}, 120_000);

afterAll(() => cluster.close());

test('a deploy reaches all members, and no message lists all of them', async () => {
  const deploy = await cluster.deploy('1.0');
  const status = await cluster.run('deploy', 'status');

  expect(status.stdout).toContain(`in sync on ${size} of ${size} nodes`);
  expect(largestMessageBytes(deploy)).toBeLessThan(63 * size);
  expect(status.exchanges.length).toBeLessThan(3 * size);
}, 240_000);

test('history transfers each entry once', async () => {
  const history = await cluster.run('history');

  const lines = history.stdout.trimEnd().split('\n').length;
  expect(lines).toBeGreaterThanOrEqual(cluster.historySize);
  expect(transferredEntries(history)).toBeLessThanOrEqual(lines);
  expect(history.exchanges.length).toBeLessThan(4 * size);
}, 240_000);
