// @module-tag ci

import { expect, test, vi } from 'vitest';
import { dryRunResult } from '../../src/commands/dry-run.js';
import { minute, second } from './world/clock.js';
import { runningCluster } from './world/cluster.js';
import type { Pool } from './world/pool.js';

const stopped = {
  result: 'failed',
  code: 'last-serving-node',
  reason: expect.stringMatching(/only node.*proxy on lb is silent.*-allow-downtime$/),
};

async function overlapping(size: number) {
  const cluster = await runningCluster(size, { overlapping: ['shop'], migrateMs: second });
  const { world, client, latest, web } = cluster;
  const app = web[0].service();
  return {
    ...cluster,
    app,
    pool: app.pool as Pool,
    async expectNoOutage() {
      await world.clock.run(2 * minute, () => !app.isServing);
      expect(app.isServing).toBe(true);
    },
    async pauseOn(version: string) {
      const plan = { pauseMs: 5 * minute };
      const rollout = await world.finish(client.update('shop', version, { plan }));
      await world.until(() => latest()?.pausedUntilMs);
      return rollout;
    },
  };
}

test.for(['admit', 'apply'])(
  'a deploy, a restart and a secret leave the only node serving if its balancer goes silent at %s',
  async (moment) => {
    const { world, client, app, pool, expectNoOutage } = await overlapping(1);
    world.network.drops = ({ name, input }) => {
      if ((input['step'] ?? name) === moment) pool.become('silent');
      return false;
    };

    for (const start of [
      () => client.update('shop', '2'),
      () => client.restart('shop'),
      () => client.setSecrets('shop', 's1'),
    ]) {
      pool.become('following');
      const rollout = client.follow(start());
      await expectNoOutage();
      const { end, downtime } = await rollout;
      expect(end).toMatchObject(stopped);
      expect(downtime).toBeUndefined();
    }

    expect(app.started).toEqual(['1']);
    expect(app.secrets.stored).toBeUndefined();
    expect(world.database.log.includes('2 on web-1')).toBe(moment === 'apply');
  },
);

test('a dry run waits for the balancer, and then says that the rollout would stop', async () => {
  const { world, clock, client, pool } = await overlapping(1);
  const staged = { resource: 'shop', version: '2' } as Parameters<typeof dryRunResult>[0];
  const dryRun = async () => dryRunResult(staged, await world.finish(client.dryRun('shop', '2')));
  pool.become('silent');

  expect(await dryRun()).toMatchObject({
    exitCode: 1,
    text: expect.stringMatching(/would stop.*-allow-downtime.*proxy on lb is silent/s),
    json: { migration: 'blocked', downtime: null },
  });

  clock.after(10 * second, () => pool.become('following'));
  expect(await dryRun()).toMatchObject({ exitCode: 0, json: { downtime: null } });
});

test('-allow-downtime restarts the only node, and announces why', async () => {
  const { deploy, pool } = await overlapping(1);
  pool.become('silent');

  expect(await deploy('2', { plan: { allowDowntime: true } })).toMatchObject({
    end: { code: 'traffic-unconfirmed' },
    downtime: expect.stringContaining('because proxy on lb is silent'),
  });
});

test('the only node restarts if it could not overlap anyway', async () => {
  const { deploy, app, pool } = await overlapping(1);
  pool.become('silent');
  app.obstacle = 'it is locked';

  expect(await deploy('2')).toMatchObject({
    end: { code: 'traffic-unconfirmed' },
    downtime: expect.stringContaining('because it is locked'),
  });
});

test('a node restarts while another one serves', async () => {
  const { deploy, pool } = await overlapping(2);
  pool.become('silent');

  const { end, downtime } = await deploy('2');

  expect([end?.code, downtime]).toEqual(['traffic-unconfirmed', undefined]);
});

test('the only node restarts to undo a change', async () => {
  const { world, clock, client, pool, versions, pauseOn } = await overlapping(1);
  const rollout = await pauseOn('2');
  await clock.run(minute);
  pool.become('silent');

  void client.operator.control('cancel', 'shop', rollout);

  expect((await world.finish(client.follow(rollout))).nodes).toMatchObject([{ state: 'undone' }]);
  expect(versions()).toEqual(['1']);
});

test('the only node does not catch up until its balancer is back', async () => {
  const { clock, web, deploy, pool, versions, expectNoOutage } = await overlapping(2);
  web[0].crash();
  await clock.run(minute);
  await deploy('2');
  web[0].refusal = 'no compiler';
  web[0].start();
  await clock.run(minute);
  web[1].leave();
  await clock.run(minute);
  pool.become('silent');
  web[0].refusal = undefined;

  await expectNoOutage();
  expect(versions()[0]).toBe('1');
  expect(web[0].agent?.warnings.get('deploy behind')?.join()).toContain('proxy on lb is silent');

  pool.become('following');
  await expectNoOutage();
  expect(pool.moves).toEqual(['2']);
});

test('an error while the change is planned does not permit a restart', async () => {
  const { world, web, begin, app, pool, expectNoOutage } = await overlapping(1);
  const { overlap } = web[0].engine().parts.host.resource('shop') ?? {};
  const plan = vi
    .spyOn(overlap ?? expect.unreachable(), 'plan')
    .mockRejectedValue(new Error('EIO'));
  pool.become('silent');
  world.network.drops = ({ input }) => {
    if (input['step'] === 'apply') plan.mockRestore();
    return false;
  };

  const rollout = begin('shop', '2');

  await expectNoOutage();
  expect((await rollout).end).toMatchObject(stopped);
  expect(app.started).toEqual(['1']);
});
