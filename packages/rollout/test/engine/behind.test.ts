// @module-tag ci

import { expect, test } from 'vitest';
import { statusResult } from '../../src/commands/status.js';
import { minute, second } from './world/clock.js';
import { runningCluster } from './world/cluster.js';
import type { Machine } from './world/machine.js';
import { submitMaintenance } from './world/maintenance-client.js';

const isServing = (machine: Machine) => machine.service().isServing;
const warnings = ({ agent }: Machine) => [...(agent?.warnings.values() ?? [])].flat();

function maintain(verb: 'start' | 'end', { name: node, world }: Machine) {
  return world.finish(submitMaintenance(world.machine('ops'), { verb, node }));
}

/** Checks after every event that a machine keeps serving, or keeps not serving. */
async function expectSteady(machine: Machine, expected: boolean): Promise<void> {
  await machine.world.clock.run(minute, () => isServing(machine) !== expected);
  expect(isServing(machine)).toBe(expected);
}

/** All servers but `web-1` have missed version 2, and cannot install it. */
async function laggingCluster(size: number) {
  const cluster = await runningCluster(size, { undrained: ['shop'] });
  const rest = cluster.web.slice(1);
  for (const machine of rest) machine.shutDown();
  await cluster.clock.run(minute);
  await cluster.deploy('2', { plan: { allowDowntime: true } });
  for (const machine of rest) {
    machine.refusal = 'no compiler';
    machine.start();
  }
  await cluster.clock.run(30 * second);
  return cluster;
}

test.for(['shop', 'shop.conf', 'shop/secrets'])(
  'a node that has missed a change of %s gets no request until it has caught up',
  async (resource) => {
    const { world, clock, web, begin, client } = await runningCluster(3, { undrained: ['shop'] });
    const change = (version: string) =>
      resource === 'shop/secrets'
        ? client.follow(client.setSecrets('shop', version))
        : begin(resource, version);
    await world.finish(change('2'));
    web[2].crash();
    await clock.run(minute);
    await world.finish(change('3'));

    web[2].refusal = 'no compiler';
    web[2].start();
    await world.until(() => web[2].agent?.isStarted);

    await expectSteady(web[2], false);
    expect(warnings(web[2])).toEqual([`${resource} is on 2 instead of 3: no compiler`]);
    web[2].refusal = undefined;
    await world.until(() => isServing(web[2]), minute);
    expect(web[2].service().installed).toEqual(web[0].service().installed);
    expect(web[2].service().secrets.applied).toBe(web[0].service().secrets.applied);
    await expectSteady(web[2], true);
    expect(warnings(web[2])).toEqual([]);
  },
);

test('the end of maintenance leaves a node drained, and makes it retry at once', async () => {
  const { world, clock, web, deploy, versions } = await runningCluster(3);
  await maintain('start', web[2]);
  web[2].service().settings = 'bad';
  await deploy('2');
  await clock.run(10 * minute);
  web[2].service().settings = 'initial';

  await maintain('end', web[2]);

  await world.until(() => isServing(web[2]), 20 * second);
  expect(versions()).toEqual(['2', '2', '2']);
});

test('a node that has failed to catch up says how to retry, ahead of the reason', async () => {
  const { clock, web, deploy, versions } = await runningCluster(3);
  web[2].crash();
  await clock.run(minute);
  await deploy('2');
  web[2].service().settings = 'bad';
  web[2].start();
  await clock.run(10 * minute);
  web[2].service().settings = 'initial';

  expect(warnings(web[2])).toEqual([
    expect.stringMatching(/^shop is on 1 instead of 2 \(.*to retry now, repeat the rollout\): ./),
  ]);

  await deploy('2');
  expect(versions()).toEqual(['2', '2', '2']);
});

test('a node whose maintenance ends before it has heard of a deploy gets no request', async () => {
  const { world, web, deploy } = await runningCluster(3);
  await maintain('start', web[2]);
  web[2].refusal = 'no compiler';
  world.network.drops = ({ plugin, from, to }) =>
    plugin === 'deploy' && [from, to].includes(web[2]);
  await deploy('2');
  world.network.drops = () => false;

  await maintain('end', web[2]);

  await expectSteady(web[2], false);
});

test('a node drains within seconds after a partition has healed', async () => {
  const { world, clock, web, deploy } = await runningCluster(3);
  world.partition([web[2]]);
  await clock.run(minute);
  await deploy('2');
  web[2].refusal = 'no compiler';

  world.partition([]);

  await world.until(() => !isServing(web[2]), 3 * second);
});

test('neither a rollout nor an intended split is a warning, but a tag that moves a node is', async () => {
  const { world, clock, web, begin } = await runningCluster(3);
  void begin('shop', '2', { to: { zone: 'b' } });
  await clock.run(2 * minute, () => web.flatMap(warnings).length > 0);
  expect(web.flatMap(warnings)).toEqual([]);

  web[2].refusal = 'no compiler';
  web[2].tags = web[0].tags;

  await world.until(() => !isServing(web[2]) && warnings(web[2]).length > 0, 5 * second);
});

test('nodes that are behind serve only while no current node does', async () => {
  const { clock, web } = await laggingCluster(3);
  expect(web.map(isServing)).toEqual([true, false, false]);

  web[0].crash();
  await clock.run(25 * second);
  await expectSteady(web[1], true);
  await expectSteady(web[2], true);

  web[0].start();
  await clock.run(10 * second);
  expect(web.map(isServing)).toEqual([true, false, false]);
});

test('a node with a slow clock drains as soon as the maintenance of its substitute expires', async () => {
  const { world, clock, web, ops } = await laggingCluster(2);
  web[1].clockErrorMs = -2 * minute;
  const intent = { verb: 'start', node: 'web-1', forMs: minute, allowDowntime: true } as const;
  await world.finish(submitMaintenance(ops, intent));
  await clock.run(30 * second);
  expect(web.map(isServing)).toEqual([false, true]);

  await clock.run(45 * second);

  expect(web.map(isServing)).toEqual([true, false]);
});

test('a deploy repairs a node that is behind, and then relies on it', async () => {
  const { web, deploy, clock } = await laggingCluster(2);
  web[1].service().settings = 'bad';
  web[1].refusal = undefined;
  await clock.run(40 * second);
  web[1].service().settings = 'initial';
  expect(isServing(web[1])).toBe(false);

  expect((await deploy('3')).end).toMatchObject({ result: 'succeeded' });
});

test('a deploy that would have to rely on a node that lacks a file is refused before it migrates', async () => {
  const { world, clock, web, client, begin, deploy } = await runningCluster(2, {
    migrateMs: second,
  });
  web[1].shutDown();
  await clock.run(minute);
  await world.finish(begin('shop.conf', '1', { plan: { allowDowntime: true } }));
  web[1].service().refusals.files = 'no such directory';
  web[1].start();
  await clock.run(minute);

  const dryRun = await world.finish(client.dryRun('shop', '2'));
  const { end } = await deploy('2');

  expect(dryRun).toMatchObject({ batches: [], migration: 'blocked' });
  expect(end?.reason).toContain('web-2 is not serving, because it is behind on shop.conf');
  expect(world.database.log).toEqual(['1 on web-1']);
});

test.for([
  { size: 1, limitMs: 1 },
  { size: 3, limitMs: 2.5 * second },
])('a current node out of $size serves right after a restart', async ({ size, limitMs }) => {
  const { world, web } = await runningCluster(size);
  web[0].shutDown(second);
  await world.until(() => web[0].agent?.isStarted);

  await world.until(() => isServing(web[0]), limitMs);
});

test('settings are a warning only while they are pending', async () => {
  const { world, clock, web, client, restart } = await runningCluster(3);
  web[1].service().settings = 'tuned';
  web[1].reload();
  await clock.run(second);
  expect(warnings(web[1])).toEqual([
    'shop: restart pending: env MODE changed (run "tserf deploy restart shop")',
  ]);

  await restart();
  await clock.run(5 * second);

  expect(warnings(web[1])).toEqual([]);
  const { resources } = await world.finish(client.requests.status({ resource: 'shop' }));
  expect(statusResult(resources, 'shop', new Map()).exitCode).toBe(0);
});
