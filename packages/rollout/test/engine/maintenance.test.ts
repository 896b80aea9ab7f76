// @module-tag ci

import { expect, test } from 'vitest';
import { statusResult } from '../../src/commands/status.js';
import { minute, second } from './world/clock.js';
import { runningCluster, statesOf } from './world/cluster.js';
import type { Machine } from './world/machine.js';
import { submitMaintenance } from './world/maintenance-client.js';

async function command(verb: 'start' | 'retire', { name: node, world }: Machine): Promise<void> {
  const reply = await world.finish(submitMaintenance(world.machine('ops'), { verb, node }));
  expect(reply).toMatchObject({ status: 'done' });
}

const faults: Record<string, (machine: Machine) => void> = {
  failed: (machine) => machine.crash(),
  'shut down': (machine) => machine.shutDown(),
  broken(machine) {
    machine.refusal = 'its disk is being replaced';
  },
};

test.for(Object.keys(faults))(
  'a deploy and the status succeed while a node in maintenance is %s, and it catches up later',
  async (fault) => {
    const { world, clock, web, client, deploy, versions } = await runningCluster(3);
    await command('start', web[0]);
    faults[fault]?.(web[0]);
    await clock.run(minute);

    const progress = await deploy('2');

    expect(progress.end).toMatchObject({ result: 'succeeded' });
    expect(statesOf(progress)).toEqual({ 'web-1': 'skipped', 'web-2': 'done', 'web-3': 'done' });
    expect(progress.nodes[0]?.reason).toBe('it is in maintenance');
    const { resources } = await world.finish(client.requests.status({ resource: 'shop' }));
    expect(statusResult(resources, 'shop', new Map())).toMatchObject({
      exitCode: 0,
      text: expect.stringMatching(/web-1 .*in maintenance/),
    });

    web[0].refusal = undefined;
    web[0].start();
    await clock.run(5 * minute);
    expect(versions()).toEqual(['2', '2', '2']);
  },
);

test.for(['running', 'failed', 'shut down'])(
  'a deploy does not take down the only other server while one in maintenance is %s',
  async (fault) => {
    const { clock, web, deploy } = await runningCluster(2);
    await command('start', web[1]);
    faults[fault]?.(web[1]);
    await clock.run(minute);

    expect((await deploy('2')).end).toMatchObject({
      code: 'last-serving-node',
      reason: expect.stringContaining('(web-2 is in maintenance)'),
    });
  },
);

test('a reconciliation waits for a dead server in maintenance that has a release', async () => {
  const { clock, web, deploy, versions } = await runningCluster(2);
  await deploy('2', { to: { zone: 'b' } });
  await command('start', web[1]);
  web[1].crash();
  await clock.run(minute);
  web[0].tags = { role: 'web', zone: 'b' };

  await clock.run(2 * minute);

  expect(versions()[0]).toBe('1');
});

test('a reconciliation does not wait for a dead server in maintenance that was last seen empty', async () => {
  const { world, clock, web, deploy, versions } = await runningCluster(2);
  await deploy('2', { to: { zone: 'b' } });
  await command('start', web[1]);
  web[1].recreate(second);
  web[1].refusal = 'not yet';
  await clock.run(minute);
  world.network.drops = ({ plugin }) => plugin === 'inventory';
  web[1].refusal = undefined;
  await clock.run(5 * minute);
  expect(versions()).toEqual(['1', '2']);
  web[1].crash();
  world.network.drops = () => false;
  await clock.run(minute);
  web[0].tags = { role: 'web', zone: 'b' };

  await world.until(() => versions()[0] === '2', minute);
});

test('a deploy changes nodes in maintenance if it has no other targets', async () => {
  const { web, deploy, versions } = await runningCluster(2);
  await command('start', web[0]);

  expect((await deploy('2', { to: { zone: 'a' } })).end).toMatchObject({ result: 'succeeded' });
  expect(versions()).toEqual(['2', '1']);
});

test('a retired server no longer counts as a server', async () => {
  const { clock, web, deploy } = await runningCluster(2);
  web[1].crash();
  await clock.run(minute);

  await command('retire', web[1]);

  expect((await deploy('2')).end).toMatchObject({ result: 'succeeded' });
});

test('a deploy does not rely on a server that has missed its own maintenance', async () => {
  const { world, clock, web, deploy } = await runningCluster(2);
  web[1].crash();
  await clock.run(minute);
  await command('start', web[1]);
  world.network.drops = ({ plugin }) => plugin === 'maintenance';
  web[1].start();
  await clock.run(minute);
  expect(web[1].service().isServing).toBe(true);

  expect((await deploy('2', { to: { zone: 'a' } })).end).toMatchObject({
    code: 'last-serving-node',
  });
});

test('a live server that is retired leaves, and the other one cannot follow it', async () => {
  const { world, ops, web } = await runningCluster(2);

  await command('retire', web[1]);
  await world.until(() => ops.member('web-2') === undefined, minute);

  const second = submitMaintenance(ops, { verb: 'retire', node: 'web-1' });
  expect(await world.finish(second)).toMatchObject({ status: 'refused' });
});

test('maintenance does not take silence to mean that a member lacks the service', async () => {
  const { world, ops, web } = await runningCluster(2);
  web[1].isDeafTo.add(ops);

  expect(await world.finish(submitMaintenance(ops, { verb: 'start', node: 'web-1' }))).toEqual({
    status: 'unsettled',
    reason: expect.stringContaining('web-2 is not responding'),
  });
});

test('a deploy holds the lease of a node that it skips for maintenance, until it ends', async () => {
  const { world, clock, web, begin } = await runningCluster(3, { migrateMs: 2 * minute });
  await command('start', web[0]);

  const deploy = begin('shop', '2');
  await clock.run(minute);
  const holder = () => web[0].agent?.leases.holderOf(['service:shop'])?.coordinator;
  expect(holder()).toBe('ops');

  expect((await world.finish(deploy)).end).toMatchObject({ result: 'succeeded' });
  expect(holder()).not.toBe('ops');
});

test('a node in maintenance that does not grant its lease is still just skipped', async () => {
  const { world, web, deploy } = await runningCluster(3);
  await command('start', web[0]);
  world.network.drops = ({ to, name }) => to === web[0] && name === 'acquire';

  const progress = await deploy('2');

  expect(statesOf(progress)).toEqual({ 'web-1': 'skipped', 'web-2': 'done', 'web-3': 'done' });
});

test.for([
  { size: 1, pools: ['caddy'], isAnnounced: true },
  { size: 1, pools: [], isAnnounced: false },
  { size: 2, pools: ['caddy'], isAnnounced: false },
])(
  'a restart in maintenance is downtime only for the last server of a pool: %j',
  async ({ size, pools, isAnnounced }) => {
    const { world, web, client, deploy } = await runningCluster(size, { overlapping: ['shop'] });
    web[0].pools = pools;
    web[0].service().obstacle = 'it is locked';
    const intent = { verb: 'start', node: 'web-1', allowDowntime: true } as const;
    await world.finish(submitMaintenance(world.machine('ops'), intent));

    const { downtime } = await world.finish(client.dryRun('shop', '2'));

    expect(downtime !== undefined).toBe(isAnnounced);
    expect((await deploy('2')).downtime).toBe(downtime);
  },
);

test('maintenance need not keep the last server of an app that is being stopped', async () => {
  const { world, web, client } = await runningCluster(1);
  const app = web[0].service();
  void client.operator.stop('shop');
  await world.until(() => web[0].agent?.services.node.known('shop')?.availability === 'empty');
  // The node announces the stop before it drains.
  expect(app.isServing).toBe(true);

  await command('start', web[0]);

  expect(world.counts.get('serving node drained for maintenance')).toBe(1);
  await world.until(() => app.isStopped);
});

test.for([0, 5, 15, 25])(
  'a node that crashes while it watches a version does not serve it if its maintenance ends %i s later',
  async (seconds) => {
    const { world, clock, web, ops, client } = await runningCluster(2);
    const service = web[0].service();
    await command('start', web[0]);
    await world.finish(client.update('shop', '2', { to: { zone: 'a' } }));
    const { executors } = web[0].engine().parts;
    await world.until(() => executors.find('shop')?.phase?.startsWith('healthy so far'));
    ops.crash();
    web[0].crash(second);
    await clock.run((2 + seconds) * second);

    void submitMaintenance(web[1], { verb: 'end', node: web[0].name });
    await world.until(() => service.isServing, 3 * minute);

    expect(service.active.version).toBe('1');
  },
);
