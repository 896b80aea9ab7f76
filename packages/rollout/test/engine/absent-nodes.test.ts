// @module-tag ci
import { describe, expect, test } from 'vitest';
import { graceMs } from './world/agent-inventory.js';
import { minute, second } from './world/clock.js';
import { runningCluster } from './world/cluster.js';
import { type Machine, pluginNames } from './world/machine.js';

const lastServing = { result: 'failed', code: 'last-serving-node' };
const shopOn = ({ agent }: Machine) =>
  agent?.inventory.status().services.find(({ name }) => name === 'shop');

const autoscaled = {
  tags: { role: 'web' },
  services: ['shop'],
  plugins: pluginNames,
  isEphemeral: true,
};

describe('a dead server prevents the last live one from being taken down', () => {
  test('after many ephemeral nodes have come and gone', async () => {
    const { world, clock, web, ops, deploy } = await runningCluster(2, { isSigned: false });
    const added = Array.from({ length: 8 }, (_, index) =>
      world.add({ ...autoscaled, name: `auto-${index}` }),
    );
    await clock.run(2 * minute);
    for (const machine of added) {
      expect(machine.service().isServing).toBe(true);
      machine.crash();
      ops.agent?.inventory.remove(machine.name);
      world.reap(machine);
    }
    web[1].crash();
    await clock.run(minute);

    expect((await deploy('2', { to: {} })).end).toMatchObject(lastServing);
  });

  test('if it is no longer in any member list', async () => {
    const { world, clock, web, deploy } = await runningCluster(2);
    web[1].crash();
    await clock.run(minute);
    world.reap(web[1]);

    expect((await deploy('2')).end).toMatchObject(lastServing);
  });

  test('if the coordinator has joined since, and has not synced its inventory yet', async () => {
    const { world, clock, web, ops, deploy } = await runningCluster(2);
    web[1].crash();
    world.network.drops = ({ plugin }) => plugin === 'inventory';
    ops.recreate(second);
    await clock.run(minute);
    world.network.drops = () => false;

    expect((await deploy('2')).end).toMatchObject(lastServing);
  });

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

test.for([{}, { role: 'web' }])(
  'a dead server that no longer has the app does not affect its deploy to %j',
  async (to) => {
    const { clock, web, ops, deploy } = await runningCluster(2);
    web[1].reconfigure([]);
    await clock.run(minute);
    web[1].crash();
    await clock.run(minute);

    expect(shopOn(ops)).toMatchObject({ serving: 1, total: 1 });
    expect(await deploy('2', { to })).toMatchObject({
      end: { result: 'succeeded' },
      nodes: [{ name: 'web-1' }],
      unknown: { count: 0 },
    });
  },
);

test('status lists a crashed ephemeral node only if it had the plugin, and only for the grace period', async () => {
  const { world, clock, client } = await runningCluster(2);
  const added = [
    world.add({ ...autoscaled, name: 'auto-1' }),
    world.add({ ...autoscaled, name: 'auto-2', plugins: [] }),
  ];
  const listed = async () => {
    const { resources } = await world.finish(client.requests.status({ resource: 'shop' }));
    return resources[0]?.nodes.map(({ name }) => name);
  };
  await clock.run(minute);
  for (const machine of added) machine.crash();

  await clock.run(minute);
  expect(await listed()).toEqual(['auto-1', 'web-1', 'web-2']);
  await clock.run(graceMs);
  expect(await listed()).toEqual(['web-1', 'web-2']);
});

test('a dead server keeps its release in the inventory when a first release is undone elsewhere', async () => {
  const { clock, web, ops, deploy } = await runningCluster(2);
  web[1].crash();
  ops.disk.content.clear();
  web[0].recreate(second);
  await clock.run(minute);

  expect((await deploy('bad')).end).toMatchObject({ result: 'failed' });
  await clock.run(minute);

  expect(shopOn(ops)).toMatchObject({ state: 'outage' });
});

test.for([
  { state: 'serving', end: { result: 'succeeded' } },
  { state: 'unhealthy', end: lastServing },
  { state: 'dead', end: lastServing },
])('a second server that arrives during a deploy counts: $state', async ({ state, end }) => {
  const { world, clock, begin } = await runningCluster(1, { migrateMs: 2 * minute });
  const deploy = begin('shop', '2');
  await clock.run(5 * second);

  const added = world.add({ ...autoscaled, name: 'web-2', isEphemeral: false });
  await clock.run(minute);
  expect(added.service().isServing).toBe(true);
  if (state === 'unhealthy') added.service().sicken('lasting');
  if (state === 'dead') added.crash();

  expect((await world.finish(deploy)).end).toMatchObject(end);
});
