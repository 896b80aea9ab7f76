// @module-tag ci
// A service whose nodes are spread over several pools, such as one per zone.

import type { ServiceAvailability } from '@tserf/agent/experimental';
import { expect, test } from 'vitest';
import { predictBatches } from '../../src/dry-run/prediction.js';
import { minute, second } from './world/clock.js';
import { runningCluster } from './world/cluster.js';
import { submitMaintenance } from './world/maintenance-client.js';

/** web-5 and web-6 are in the pool `east`, and the other four in `west`. */
async function twoZones() {
  const cluster = await runningCluster(6);
  const east = [cluster.world.machine('web-5'), cluster.world.machine('web-6')] as const;
  for (const machine of cluster.web) {
    machine.pools = [east.includes(machine) ? 'east' : 'west'];
    machine.routing = () => ({ state: 'used', isIdle: false, isUnused: false });
  }
  const isEastDown = () => east.every((machine) => !machine.service().isServing);
  return { ...cluster, east, isEastDown };
}

test('a batch never takes all servers of a pool', async () => {
  const { clock, begin, isEastDown } = await twoZones();

  const deploying = begin('shop', '2', { plan: { batch: '100%' } });
  await clock.run(5 * minute, isEastDown);

  expect(isEastDown()).toBe(false);
  expect((await deploying).end?.result).toBe('succeeded');
});

test('a rollout refuses to restart the last server of a pool, before any node changes', async () => {
  const { clock, east, deploy, web } = await twoZones();
  east[1].crash();
  await clock.run(minute);

  expect((await deploy('2')).end?.reason).toMatch(
    /^web-5 is the last node that serves shop through east \(web-6 is unreachable\)/,
  );
  expect(web[0].service().started).toEqual(['1']);
});

test('maintenance takes all servers of a pool but the last', async () => {
  const { world, ops } = await twoZones();
  const start = (node: string) => world.finish(submitMaintenance(ops, { verb: 'start', node }));

  expect(await start('web-5')).toMatchObject({ status: 'done' });
  expect(await start('web-6')).toMatchObject({
    reason: expect.stringMatching(/^web-6 is the last node that serves shop through east\./),
  });
});

test("a pool's last server keeps serving while it is behind, until another one is back", async () => {
  const { clock, east, deploy, versions, isEastDown } = await twoZones();
  for (const machine of east) machine.shutDown();
  await clock.run(minute);
  await deploy('2');
  east[0].refusal = 'no compiler';
  east[0].start();
  await clock.run(30 * second);
  east[0].refusal = undefined;

  await clock.run(10 * minute, isEastDown);
  expect(versions().slice(4)).toEqual(['1', '1']);
  east[1].start();
  await clock.run(10 * minute, isEastDown);
  expect(versions().slice(4)).toEqual(['2', '2']);
});

test('however three nodes share two pools, a rollout either finishes or names the last server', () => {
  const limits = { canary: 1, batch: 3, maxFailures: 0, allowDowntime: false, pauses: false };
  const availabilities: ServiceAvailability[] = ['serving', 'unrouted', 'drained', 'down'];
  const reports = [['east'], ['west'], ['east', 'west']].flatMap((pools) =>
    availabilities.map((availability) => ({ name: 'shop', availability, pools })),
  );
  const clusters = reports.flatMap((a) => reports.flatMap((b) => reports.map((c) => [a, b, c])));

  const stuck = clusters.filter((cluster) => {
    const nodes = cluster.map((report, index) => ({
      name: `web-${index}`,
      state: 'waiting' as const,
      service: 'shop',
      recordType: undefined,
      isRefusing: false,
      reports: new Map([['shop', report]]),
    }));
    const { laterCount, lastServingNode } = predictBatches(limits, nodes, 10);
    return laterCount > 0 && lastServingNode === undefined;
  });

  expect(stuck).toEqual([]);
});
