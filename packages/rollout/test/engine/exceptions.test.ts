import { afterEach, expect, test, vi } from 'vitest';
import { Drafts } from '../../src/coordinator/drafts.js';
import { Roster } from '../../src/coordinator/roster.js';
import { RolloutKey } from '../../src/protocol/rollout-key.js';
import { minute } from './world/clock.js';
import { runningCluster } from './world/cluster.js';

afterEach(() => void vi.restoreAllMocks());

function bug(): never {
  throw new TypeError('a bug');
}

function breakCommit(): void {
  vi.spyOn(Roster.prototype, 'broadcast').mockImplementationOnce(bug);
}

function breakStep(): void {
  const { prove } = RolloutKey.prototype;
  vi.spyOn(RolloutKey.prototype, 'prove').mockImplementation(function (
    this: RolloutKey,
    id,
    claim,
  ) {
    return claim.type === 'apply' ? bug() : prove.call(this, id, claim);
  });
}

test.each([
  ['after the commit', breakCommit, { result: 'incomplete', code: 'unconfirmed' }, '2'],
  ['in a step', breakStep, { result: 'interrupted', code: 'internal-error' }, '1'],
])('an exception %s ends the rollout, and frees its nodes', async (_, inject, end, version) => {
  const { world, client, latest, deploy, versions } = await runningCluster(2);
  const logged = vi.spyOn(world, 'violate').mockImplementation(() => {});
  inject();
  await world.finish(client.update('shop', '2'));
  await world.clock.run(2 * minute);
  expect(latest()?.end).toMatchObject(end);
  expect(versions()).toEqual([version, version]);
  expect(logged.mock.calls).toEqual([['an unexpected error', expect.stringContaining('a bug')]]);

  vi.restoreAllMocks();
  await deploy('3');
  expect(versions()).toEqual(['3', '3']);
});

test('an exception between acquiring the leases and starting releases them', async () => {
  const { world, web, client } = await runningCluster(2);
  vi.spyOn(Drafts.prototype, 'isOutdated').mockImplementationOnce(bug);
  await expect(world.finish(client.update('shop', '2'))).rejects.toThrow('a bug');
  await world.clock.run(2 * minute);
  expect(web[0].agent?.leases.holderOf(['service:shop'])).toBeUndefined();
});
