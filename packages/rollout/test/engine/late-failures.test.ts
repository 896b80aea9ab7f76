// @module-tag ci
import { describe, expect, test, vi } from 'vitest';
import type { NodeServices } from '../../../agent/src/health/node-services.js';
import { Client } from './world/client.js';
import { minute, second } from './world/clock.js';
import { runningCluster, setWaits, statesOf } from './world/cluster.js';

const nodeFailed = { result: 'failed', code: 'node-failed' };

/** A cluster whose web-2 finishes its step before the next node starts. */
async function clusterOf(size: number) {
  const cluster = await runningCluster(size);
  setWaits([cluster.web[1]], { healthyForMs: 0 });
  return cluster;
}

/** A cluster in which web-1 and web-2 have switched to version 2, and web-3 is switching. */
async function halfway(size: number, plan = {}) {
  const cluster = await clusterOf(size);
  const rollout = cluster.begin('shop', '2', { plan });
  await cluster.world.until(() => cluster.versions()[2] === '2');
  return { ...cluster, finish: () => cluster.world.finish(rollout) };
}

describe('a node that goes down after its switch', () => {
  test.for(['deploy', 'push', 'restart', 'secret'] as const)(
    'fails a %s before the next batch, and is restored',
    async (command) => {
      const { world, web, ops, client } = await clusterOf(4);
      const own = command === 'push' ? new Client(ops, 'files') : client;
      const start = {
        deploy: () => own.update('shop', '2'),
        push: () => own.update('shop.conf', 'a'),
        restart: () => own.restart('shop'),
        secret: () => own.setSecrets('shop', 's1'),
      }[command];
      const rollout = own.follow(start());
      await world.until(() => web[2].service().started.length === 2);

      web[1].service().sicken('until restarted');
      const { end, nodes } = await world.finish(rollout);

      expect(end).toMatchObject(nodeFailed);
      expect(nodes[1]).toMatchObject({ state: 'failed', output: 'no such table' });
      expect(nodes[1]?.reason).toContain('became unhealthy after its switch: connection refused (');
      expect(web[1].service()).toMatchObject({ isHealthy: true, installed: { deploy: '1' } });
      expect(web[3]?.service().started).toEqual(['1']);
    },
  );

  test('fails the push of a file that has a check but no service', async () => {
    const { world, web, begin, versions } = await clusterOf(3);
    for (const machine of web)
      Object.assign(machine.engine('files').parts.host.resource('shop.conf') ?? {}, {
        service: undefined,
      });
    // The monitor expects every change to belong to a service.
    vi.spyOn(world.monitor, 'activating').mockReturnValue();
    const rollout = begin('shop.conf', 'a');
    await world.until(() => versions('shop.conf')[2] === 'a');

    web[1].service().sicken('until restarted');

    expect((await world.finish(rollout)).end).toMatchObject(nodeFailed);
    expect(versions('shop.conf')).toEqual([undefined, undefined, undefined]);
  });

  test('is rolled back alone if -max-failures allows it', async () => {
    const { web, finish } = await halfway(4, { maxFailures: 1 });
    web[1].service().sicken('until restarted');

    const { end, nodes } = await finish();

    expect(end?.result).toBe('incomplete');
    expect(nodes.map(({ state }) => state)).toEqual(['done', 'failed', 'done', 'done']);
  });

  test('is restored without waiting for a slow batch', async () => {
    const { world, clock, web, begin } = await clusterOf(4);
    setWaits([web[2]], { drainMs: 10 * minute });
    void begin('shop', '2', { plan: { maxFailures: 1 } });
    await world.until(() => !web[2].service().isServing);

    web[1].service().sicken('until restarted');
    await clock.run(30 * second);

    expect(web[1].service()).toMatchObject({ isServing: true, installed: { deploy: '1' } });
  });

  test('takes up a place in the next batch while it is being restored', async () => {
    const { clock, web, versions } = await halfway(4, { maxFailures: 1 });
    web[1].service().hangsOn = '1';

    web[1].service().sicken('until restarted');
    await clock.run(minute);

    expect(versions()).toEqual(['2', '1', '2', '1']);
  });

  test.for(['serving', 'drained'])(
    'prevents the commit, even if it is %s and fails at the last moment',
    async (state) => {
      const { world, clock, web, finish } = await halfway(3);
      web[1].isDrained = state === 'drained';
      await world.until(() => web[2].service().isServing);
      await clock.run(2.9 * second);

      web[1].service().sicken('until restarted');

      expect((await finish()).end).toMatchObject(nodeFailed);
    },
  );
});

test.for(['crash', 'shutDown', 'recreate'] as const)(
  'a switched node that disappears (%s) fails the rollout',
  async (fault) => {
    const { web, finish } = await halfway(4);
    web[1][fault](fault === 'recreate' ? second : 10 * minute);

    const { end } = await finish();

    expect(end).toMatchObject({ ...nodeFailed, reason: expect.stringMatching(/^web-2: /) });
    expect(web[3]?.service().started).toEqual(['1']);
  },
);

test('a rollout waits for a switched node whose agent restarts', async () => {
  const { clock, web, versions, finish } = await halfway(4);

  web[1].shutDown(20 * second);
  await clock.run(20 * second);

  expect(versions()[3]).toBe('1');
  expect(Object.values(statesOf(await finish()))).toEqual(Array(4).fill('done'));
});

test('slow checks that never pass at the same time do not hold up the commit', async () => {
  const { clock, web, finish } = await halfway(3);
  for (const [index, { agent }] of web.slice(0, 2).entries())
    vi.spyOn(agent?.services.node as NodeServices, 'probe').mockImplementation(async (name) => ({
      name,
      availability: Math.floor(clock.nowMs / 5_000) % 4 === 2 * index ? 'serving' : 'pending',
    }));

  expect((await finish()).end?.result).toBe('succeeded');
});

test('a node that already had the version is not reported as up to date once it is down', async () => {
  const { world, web, begin, deploy, versions } = await runningCluster(3);
  await deploy('2', { to: { zone: 'a' } });
  const rollout = begin('shop', '2');
  await world.until(() => versions()[2] === '2');

  web[0].service().sicken('lasting');

  expect(statesOf(await world.finish(rollout))['web-1']).toBe('still-down');
});
