import { describe, expect, test } from 'vitest';
import { minute, second } from './world/clock.js';
import { runningCluster } from './world/cluster.js';

describe('a dead server prevents the last live one from being taken down', () => {
  const lastServing = { result: 'failed', code: 'last-serving-node' };

  test('if the live one was recreated, and has reconciled', async () => {
    const { clock, web, deploy } = await runningCluster(2);
    web[0].recreate(second);
    await clock.run(2 * minute);
    web[1].crash();
    await clock.run(minute);

    expect((await deploy('2', { to: { zone: 'a' } })).end).toMatchObject(lastServing);
  });

  test('if the dead one had joined after the last rollout', async () => {
    const { clock, web, deploy } = await runningCluster(2);
    web[1].leave();
    await clock.run(minute);
    web[0].recreate(second);
    await clock.run(2 * minute);
    web[1].recreate(0);
    web[1].start();
    await clock.run(2 * minute);
    web[1].crash();
    await clock.run(minute);

    expect((await deploy('2', { to: { zone: 'a' } })).end).toMatchObject(lastServing);
  });

  test.for(['reconciliation', 'rollout'])(
    'if the live one got its release through a %s while the other was down',
    async (way) => {
      const { clock, web, deploy, versions } = await runningCluster(3);
      web[1].crash();
      web[0].recreate(second);
      web[0].refusal = way === 'rollout' ? 'not yet' : undefined;
      await clock.run(2 * minute);
      web[0].refusal = undefined;
      if (way === 'rollout') await deploy('2');
      expect(versions()[0]).toBe(way === 'rollout' ? '2' : '1');
      web[2].leave();
      await clock.run(minute);

      expect((await deploy('3', { to: { zone: 'a' } })).end).toMatchObject(lastServing);
    },
  );
});

test.for([
  { seenAs: 'left', upMs: 0, end: { result: 'succeeded' } },
  { seenAs: 'failed', upMs: 5 * second, end: { result: 'failed', code: 'last-serving-node' } },
])(
  'a server that left, restarted and crashed counts only if its return was noticed: $seenAs',
  async ({ seenAs, upMs, end }) => {
    const { clock, web, ops, deploy } = await runningCluster(2);
    web[1].leave();
    await clock.run(10 * second);
    web[1].start();
    await clock.run(upMs);
    web[1].crash();
    await clock.run(minute);

    expect(ops.member('web-2')?.status).toBe(seenAs);
    expect((await deploy('2')).end).toMatchObject(end);
  },
);

test('without -to, status lists a failed server, but no failed member that never had the app', async () => {
  const { world, clock, web, ops, deploy } = await runningCluster(2);
  await deploy('2', { to: {} });
  web[1].crash();
  ops.crash();
  await clock.run(minute);

  const { resources } = await world.finish(web[0].engine().requests.status({}));

  const shop = resources.find(({ resource }) => resource === 'shop');
  expect(shop?.nodes.map(({ name, problem }) => [name, problem])).toEqual([
    ['web-1', undefined],
    ['web-2', 'this member has failed'],
  ]);
});

test('without -to, status lists a failed server that does not fit in the others’ peer lists', async () => {
  const { world, clock, web, client, deploy } = await runningCluster(10, { isSigned: false });
  await deploy('2', { to: {}, plan: { batch: '100%' } });
  world.machine('web-9').crash();
  await clock.run(30 * second);

  const { resources } = await world.finish(client.requests.status({ resource: 'shop' }));

  expect(resources[0]?.nodes).toHaveLength(web.length);
});
