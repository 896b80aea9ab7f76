// @module-tag ci
import { expect, test } from 'vitest';
import { minute, second } from './world/clock.js';
import { runningCluster, statesOf } from './world/cluster.js';

test.for([true, false])(
  'a quickly recreated machine is drained until it has its release (signed: %s)',
  async (isSigned) => {
    const { world, clock, web, versions } = await runningCluster(2, { isSigned });

    web[1].recreate(second);
    await clock.run(1.1 * second);
    await world.until(() => !web[1].agent?.services.isOut('shop'), minute);

    expect(versions()).toEqual(['1', '1']);
  },
);

test('a node whose port was blocked during a deploy catches up within a minute', async () => {
  const { world, clock, web, deploy, versions } = await runningCluster(3);
  for (const other of world.machines) web[2].isDeafTo.add(other);

  expect(statesOf(await deploy('2'))['web-3']).toBe('unreachable');
  await clock.run(15 * second);
  web[2].isDeafTo.clear();

  await world.until(() => versions()[2] === '2', minute);
});

test('half of the nodes keep serving when new tags put most of them behind', async () => {
  const { world, web, deploy, versions } = await runningCluster(8, { isSigned: false });
  await deploy('2', { to: { zone: 'a' }, plan: { batch: '25%' } });
  await world.clock.run(minute);
  let most = 0;

  for (const machine of web) {
    machine.tags = { role: 'web', zone: 'a' };
    machine.engine().membersChanged([]);
  }
  await world.until(() => {
    most = Math.max(most, web.filter((machine) => !machine.service().isServing).length);
    return versions().every((version) => version === '2');
  }, 3 * minute);

  expect(most).toBeLessThanOrEqual(4);
});

test('nodes that are behind and have to serve change a batch at a time', async () => {
  const { world, web, deploy, versions } = await runningCluster(8, { isSigned: false });
  await deploy('2', { to: { zone: 'a' }, plan: { batch: '25%' } });
  await world.clock.run(minute);
  web[0].isDrained = true;
  const rest = web.slice(1);
  for (const machine of rest) {
    machine.tags = { role: 'web', zone: 'a' };
    machine.engine().membersChanged([]);
  }
  let most = 0;

  await world.until(() => {
    most = Math.max(most, rest.filter((machine) => !machine.service().isServing).length);
    return versions().filter((version) => version === '2').length > 3;
  }, 3 * minute);

  expect(most).toBeLessThanOrEqual(2);
});

test('a rollback works after every node has been replaced', async () => {
  const { world, clock, web, ops, deploy, rollback, versions } = await runningCluster(2);
  await deploy('2');

  for (const machine of [ops, ...web]) {
    machine.recreate(second);
    await clock.run(minute);
  }

  expect((await rollback()).end?.result).toBe('succeeded');
  expect(versions()).toEqual(['1', '1']);
  web[0].recreate(second);
  await world.until(() => versions()[0] === '1', minute);
});

test('after scaling to zero, a new node gets the content from the coordinator', async () => {
  const { world, web, versions } = await runningCluster(2);

  web[0].leave();
  web[1].recreate(minute);

  await world.until(() => versions()[1] === '1', 2 * minute);
});

test('a rollback whose content no member has fails immediately and changes nothing', async () => {
  const { world, clock, web, deploy, rollback, versions } = await runningCluster(2);
  await deploy('2');
  for (const { disk } of world.machines) disk.content.delete('deploy 1');
  const beganMs = clock.nowMs;

  expect((await rollback()).end).toMatchObject({ result: 'failed', code: 'content-unavailable' });

  expect(clock.nowMs - beganMs).toBeLessThan(5 * second);
  web[0].recreate(second);
  await world.until(() => versions()[0] === '2', minute);
});

test('a rollback that succeeds on no node fails, and does not become the desired state', async () => {
  const { web, ops, deploy, rollback, versions } = await runningCluster(2);
  await deploy('2');
  for (const machine of web) machine.exhaustDisk();

  expect((await rollback()).end).toMatchObject({ result: 'failed', code: 'no-healthy-node' });

  expect(versions()).toEqual(['2', '2']);
  expect(ops.engine().parts.store.newest('shop')?.version).toBe('2');
});

test('a failed reconciliation alerts once, shows its output, backs off, and drains no other app', async () => {
  const { world, clock, web, client } = await runningCluster(2, { services: ['shop', 'blog'] });
  web[1].recreate(second);
  web[1].service('shop').sicken('lasting');

  await clock.run(6 * minute);

  const alerts = world.monitor.announcements.filter(({ action }) => action === 'reconcile');
  expect(alerts).toMatchObject([{ result: 'failed', resource: 'shop', coordinator: 'web-2' }]);
  const { resources } = await world.finish(client.requests.statusWithOutput({ resource: 'shop' }));
  expect(resources[0]?.nodes[1]).toMatchObject({
    isCurrent: false,
    problem: expect.stringContaining('connection refused'),
    output: 'no such table',
  });
  // Three attempts: one immediately, one after a minute, and one after three minutes.
  expect(web[1].service('shop').started.filter((version) => version === '1')).toHaveLength(3);
  expect(web[1].agent?.services.drained).toEqual(['shop']);
  expect(web[1].service('blog').isServing).toBe(true);
});

test('a manual change persists until an operator rolls the version out again', async () => {
  const { clock, web, deploy } = await runningCluster(2);
  web[1].service().isChangedByHand = true;

  await clock.run(2 * minute);
  expect(web[1].service().isChangedByHand).toBe(true);

  expect(statesOf(await deploy('1'))).toEqual({ 'web-1': 'unchanged', 'web-2': 'done' });
  expect(web[1].service().isChangedByHand).toBe(false);
});

test('a node compares digests with a constant number of members', async () => {
  const { world, clock } = await runningCluster(12, { isSigned: false, services: [] });
  await clock.run(minute);
  world.network.traffic.clear();

  await clock.run(100 * second);

  expect([...world.network.traffic.keys()]).toEqual(['digest']);
  expect(world.network.traffic.get('digest')?.count).toBeLessThan(13 * 10 * 2.2);
});

test.for(['specIds', 'specs'])('a lost %s query does not cost a whole round', async (lost) => {
  const { world, clock, web, deploy } = await runningCluster(3);
  web[2].crash();
  await clock.run(minute);
  await deploy('2');
  await clock.run(minute);
  let sent = 0;
  world.network.drops = ({ from, name }) => {
    if (from !== web[2] || name !== lost) return false;
    sent += 1;
    return sent === 1;
  };

  web[2].start();
  await world.until(() => sent > 0);
  await clock.run(4 * second);

  expect(web[2].engine().parts.store.newest('shop')?.version).toBe('2');
});
