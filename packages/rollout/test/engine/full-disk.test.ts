// @module-tag ci
import { expect, test } from 'vitest';
import { Client } from './world/client.js';
import { minute, second } from './world/clock.js';
import { runningCluster, setWaits } from './world/cluster.js';

/** Deploys version 2 on a single server, up to the middle of its health wait. */
async function deployAlone() {
  const { world, clock, web, ops, versions } = await runningCluster(1);
  const [server] = web;
  ops.leave();
  await clock.run(minute);
  const client = new Client(server);
  const rollout = client.follow(client.update('shop', '2'));
  await world.until(() =>
    server.engine().parts.executors.find('shop')?.phase?.startsWith('healthy'),
  );
  async function versionAfterRestart() {
    server.crash(second);
    await clock.run(2 * minute);
    return versions()[0];
  }
  return { world, server, client, rollout, versionAfterRestart };
}

test('a commit and a rollback are saved in the reserved space', async () => {
  const { world, server, client, rollout, versionAfterRestart } = await deployAlone();
  const success = { result: 'succeeded', atMs: expect.any(Number) };
  server.disk.isFull = true;

  expect((await world.finish(rollout)).end).toEqual(success);
  expect(await versionAfterRestart()).toBe('2');

  expect((await world.finish(client.follow(client.rollback('shop', '1')))).end).toEqual(success);
  expect(await versionAfterRestart()).toBe('1');
});

test('a commit that cannot be saved is unconfirmed, and is saved once there is room', async () => {
  const { world, server, rollout, versionAfterRestart } = await deployAlone();
  server.exhaustDisk();

  expect((await world.finish(rollout)).end).toMatchObject({
    code: 'unconfirmed',
    reason: expect.stringContaining('not on disk'),
  });

  server.disk.isFull = false;
  await world.clock.run(10 * second);
  expect(await versionAfterRestart()).toBe('2');
});

test('a rollback that cannot be recorded runs a command that restarts the agent once', async () => {
  const { world, clock, web, begin } = await runningCluster(2);
  const service = web[0].service();
  service.restartsAgent = true;
  const rollout = begin('shop', 'bad');
  await world.until(() => service.started.includes('bad'));
  web[0].exhaustDisk();

  await world.finish(rollout);
  await clock.run(30 * second);

  expect(service.started).toEqual(['1', 'bad', '1']);
});

test('after a crash, a node ends up on the port that an unrecorded undo has returned to', async () => {
  const { world, clock, web, client, latest } = await runningCluster(1, { overlapping: ['shop'] });
  const app = web[0].service();
  // The old instance is still running when the undo begins.
  setWaits(web, { drainMs: 20 * second });
  const rollout = await world.finish(client.update('shop', '2', { plan: { pauseMs: minute } }));
  await world.until(() => latest()?.pausedUntilMs);
  web[0].exhaustDisk();
  await world.finish(client.operator.control('cancel', 'shop', rollout));
  await clock.run(minute);

  web[0].crash(second);
  await clock.run(minute);

  expect(app.pool?.moves).toEqual(['2', '1']);
  expect([app.visited?.version, app.isServing]).toEqual(['1', true]);
});

test.for(['overlapping', 'in place'])(
  'the undo of a change that was %s starts no instance that it cannot record',
  async (way) => {
    const cluster = await runningCluster(1, { overlapping: ['shop'] });
    const { world, clock, web, client, latest } = cluster;
    const app = web[0].service();
    if (way === 'in place') app.obstacle = 'its port changes';
    const plan = { pauseMs: 2 * minute };
    const rollout = await world.finish(client.update('shop', '2', { plan }));
    await world.until(() => latest()?.pausedUntilMs);
    await clock.run(30 * second);
    app.obstacle = undefined;
    const { port } = app.active;
    web[0].exhaustDisk();
    await world.finish(client.operator.control('cancel', 'shop', rollout));
    await clock.run(minute);

    web[0].crash(second);
    await clock.run(minute);

    expect(app.visited).toMatchObject({ version: '1', port });
    expect(app.isServing).toBe(true);
  },
);
