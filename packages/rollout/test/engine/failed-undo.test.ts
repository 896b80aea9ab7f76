// @module-tag ci
import { expect, test } from 'vitest';
import { statusResult } from '../../src/commands/status.js';
import { StepError } from '../../src/resource/resource.js';
import { Client } from './world/client.js';
import { minute, second } from './world/clock.js';
import { emptyCluster, runningCluster, statesOf } from './world/cluster.js';
import type { Machine } from './world/machine.js';
import { pluginOf } from './world/service.js';

const warnings = ({ agent }: Machine) => [...(agent?.warnings.values() ?? [])].flat();

/** Cancels version 2 on `web-1`, whose start command then fails and leaves that version running. */
async function afterFailedUndo(size: number, resource = 'shop') {
  const cluster = await runningCluster(size);
  const { world, web, ops, begin } = cluster;
  const client = new Client(ops, pluginOf(resource));
  const change = (version: string) =>
    resource === 'shop/secrets'
      ? client.setSecrets('shop', version)
      : client.update(resource, version);
  if (resource === 'shop.conf') await world.finish(begin(resource, '1'));
  const { executors } = web[0].engine(pluginOf(resource)).parts;
  const rollout = await world.finish(change('2'));
  await world.until(() => executors.find(resource)?.phase?.startsWith('healthy so far'));
  web[0].service().hasBrokenStart = true;
  await world.finish(client.operator.control('cancel', resource, rollout));
  expect(statesOf(await world.finish(client.follow(rollout)))['web-1']).toBe('undo-failed');
  return { ...cluster, client, service: web[0].service() };
}

test.for([
  ['shop', 'shop'],
  ['shop.conf', 'shop.conf'],
  ['shop/secrets', 'shop'],
] as const)(
  'a node that could not undo %s is behind until it has started %s again',
  async ([changed, resource]) => {
    const { world, clock, web, client, service } = await afterFailedUndo(2, changed);

    await clock.run(20 * second, () => service.isServing);
    expect([service.isHealthy, service.isServing]).toEqual([true, false]);
    web[0].crash(second);
    await clock.run(30 * second, () => service.isServing);

    expect(service.isServing).toBe(false);
    expect(warnings(web[0])).toEqual([
      expect.stringMatching(`^${resource} lacks 1: .*the hook failed.*roll out 1 again`),
    ]);
    const { resources } = await world.finish(client.requests.status({ resource }));
    expect(statusResult(resources, resource, new Map()).exitCode).toBe(1);
    service.hasBrokenStart = false;
    await world.until(() => service.isServing, 3 * minute);
    await clock.run(5 * second);
    expect([[...service.unstarted], warnings(web[0])]).toEqual([[], []]);
  },
);

test('the only node keeps serving, and repeating the deploy repairs it', async () => {
  const { clock, deploy, service } = await afterFailedUndo(1);
  await clock.run(30 * second);
  expect(service.isServing).toBe(true);
  service.hasBrokenStart = false;

  expect(statesOf(await deploy('1'))).toEqual({ 'web-1': 'done' });
  expect(service.started).toEqual(['1', '2', '1']);
});

test('the last serving node of several does not retry by itself', async () => {
  const { clock, web, service } = await afterFailedUndo(2);
  web[1].crash();
  await clock.run(30 * second);
  service.hasBrokenStart = false;

  await clock.run(5 * minute, () => !service.isServing);

  expect([service.isServing, service.started]).toEqual([true, ['1', '2']]);
  expect(warnings(web[0]).join()).toContain('this is the last node that serves shop');
});

test('a file that interrupts nothing is retried even on the last serving node', async () => {
  const { world, clock, web, service } = await afterFailedUndo(2, 'shop.conf');
  const file = web[0].engine('files').parts.host.resource('shop.conf') ?? expect.unreachable();
  web[1].crash();
  await clock.run(30 * second);

  const start = async () => service.unstarted.clear();
  Object.assign(file, { drainMs: undefined, async activate() {}, start });

  await world.until(() => warnings(web[0]).length === 0, 3 * minute);
  expect(service.unstarted.size).toBe(0);
});

test('a failed repair does not count, even if there was nothing to roll back', async () => {
  const { clock, web, deploy } = await afterFailedUndo(1);
  Object.assign(web[0].engine().parts.host.resource('shop') ?? {}, {
    start: () => Promise.reject(new StepError('the hook failed')),
    restore: async () => 'unchanged',
    async activate() {},
  });

  expect((await deploy('1')).end?.reason).toContain('rollback to 1 has still not finished');
  await clock.run(10 * second);
  expect(warnings(web[0])).toHaveLength(1);
});

test('a restart whose command fails twice leaves the node behind', async () => {
  const { clock, web, restart } = await runningCluster(2);
  web[0].service().hasBrokenStart = true;

  await restart();
  await clock.run(20 * second);

  expect(web.map((machine) => warnings(machine).length)).toEqual([1, 0]);
});

test('a rollback that only fails its check has restored the version', async () => {
  const { clock, web, deploy } = await runningCluster(1);
  web[0].service().sicken('lasting');
  await deploy('2');

  web[0].service().sicken(undefined);
  await clock.run(2 * minute);

  expect(web[0].service().started).toEqual(['1', '2', '1']);
  expect(warnings(web[0])).toEqual([]);
});

test('a first release that cannot be undone leaves nothing to catch up with', async () => {
  const { clock, web, deploy } = await emptyCluster(1);
  web[0].service().hasBrokenStart = true;
  await deploy('1');
  await clock.run(minute);
  expect(warnings(web[0])).toEqual([]);

  web[0].service().hasBrokenStart = false;

  expect((await deploy('1')).end?.result).toBe('succeeded');
});

test('an undo of secrets that is repeated after a crash still restores the settings', async () => {
  const { world, web, client } = await runningCluster(2);
  const service = web[0].service();
  const { secrets } = service;
  service.settings = 'verbose';
  const rollout = await world.finish(
    client.setSecrets('shop', 's1', { plan: { pauseMs: minute } }),
  );
  await world.until(() => service.isServing && secrets.applied === 's1');
  await world.clock.run(10 * second);
  await world.finish(client.operator.control('cancel', 'shop/secrets', rollout));
  await world.until(() => secrets.applied === undefined);
  service.sicken('lasting');
  await world.until(() => secrets.applied === 's1');
  web[0].crash(second);
  await world.until(() => secrets.stored === undefined);
  await world.clock.run(second / 2);
  service.sicken(undefined);

  await world.finish(client.follow(rollout));

  expect(service.active).toMatchObject({ settings: 'initial', secrets: undefined });
});
