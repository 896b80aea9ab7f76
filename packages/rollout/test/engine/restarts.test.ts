// @module-tag ci
import { describe, expect, test } from 'vitest';
import { NoReleaseError } from '../../src/client/operator.js';
import { minute, second } from './world/clock.js';
import { emptyCluster, runningCluster, statesOf } from './world/cluster.js';
import type { Machine } from './world/machine.js';
import { committed, Rogue, seal } from './world/rogue.js';

const startsOf = (web: readonly Machine[]) => web.map((each) => each.service().started.join());
const settingsOf = (web: readonly Machine[]) => web.map((each) => each.service().appliedSettings);

describe('a restart', () => {
  test('starts each node’s installed version, and leaves the desired state unchanged', async () => {
    const { world, web, ops, deploy, restart } = await runningCluster(3);
    await deploy('2', { to: { zone: 'a' } });
    const digestsOf = () => world.machines.map((each) => each.engine().parts.store.digest);
    await world.until(() => new Set(digestsOf()).size === 1);
    const before = digestsOf();

    const progress = await restart();

    expect(progress).toMatchObject({ action: 'restart', end: { result: 'succeeded' } });
    expect(startsOf(web)).toEqual(['1,2,2', '1,1', '1,1']);
    expect(digestsOf()).toEqual(before);
    for (const { history, store } of [ops, ...web].map((each) => each.engine().parts)) {
      expect(history.withIds([progress.id])).toMatchObject([{ action: 'restart' }]);
      expect(store.originals.specs('shop').map(({ id }) => id)).not.toContain(progress.id);
    }
  });

  test('that fails restores the same version, and keeps the nodes that have restarted', async () => {
    const { web, deploy, restart } = await runningCluster(3);
    await deploy('2');
    for (const machine of web) machine.service().settings = machine === web[1] ? 'bad' : 'new';

    const progress = await restart();

    expect(statesOf(progress)).toEqual({ 'web-1': 'done', 'web-2': 'failed', 'web-3': 'waiting' });
    expect(progress.end?.reason).toMatch(/^web-2: .* \(2 is running as before\)$/);
    expect(startsOf(web)).toEqual(['1,2,2', '1,2,2,2', '1,2']);
    expect(settingsOf(web)).toEqual(['new', 'initial', 'initial']);
  });

  test('skips a node that has no release yet', async () => {
    const { world, web, restart } = await runningCluster(3);
    web[2].recreate(second);
    web[2].refusal = 'it lacks a secret';
    await world.clock.run(minute);

    const progress = await restart();

    expect(progress.end?.result).toBe('succeeded');
    expect(progress.nodes[2]).toMatchObject({ state: 'skipped', reason: 'it has no release yet' });
  });

  test('without any release is not even signed', async () => {
    const { world, restart } = await emptyCluster(2);

    await expect(restart()).rejects.toThrow(NoReleaseError);
    expect(world.monitor.announcements).toEqual([]);
  });

  test('does not count a node as a server if it is not meant to have a release', async () => {
    const { deploy, restart } = await emptyCluster(2);
    await deploy('1', { to: { zone: 'a' } });

    expect(statesOf(await restart())).toEqual({ 'web-1': 'done' });
  });

  test('does not take down the last serving node', async () => {
    const { web, restart } = await runningCluster(2);
    web[1].isDrained = true;

    expect((await restart()).end?.code).toBe('last-serving-node');
  });

  test('does not start if a node refuses its installed version', async () => {
    const { web, restart } = await runningCluster(3);
    web[1].refusal = 'it lacks a secret';

    expect((await restart()).end?.reason).toContain('"tserf maintenance web-2"');
    expect(startsOf(web)).toEqual(['1', '1', '1']);
  });

  test('appears in the status, and waits for a running restart instead of attaching to it', async () => {
    const { world, web, client, restart } = await runningCluster(2);
    await world.finish(client.restart('shop'));
    await world.until(() => !web[0].service().isServing);

    const { resources } = await world.finish(client.requests.status({ resource: 'shop' }));
    expect(resources[0]?.nodes[0]).toMatchObject({ action: 'restart', isCurrent: true });
    await expect(restart({ waits: false })).rejects.toMatchObject({ code: 'BUSY' });
    await restart();

    expect(startsOf(web)).toEqual(['1,1,1', '1,1,1']);
  });

  test('can be canceled, and puts the node that it is draining back into service', async () => {
    const { world, web, client } = await runningCluster(3);
    const rollout = await world.finish(client.restart('shop'));
    await world.until(() => !web[0].service().isServing);

    await world.finish(client.operator.control('cancel', 'shop', rollout));
    const progress = await world.finish(client.follow(rollout));

    expect(progress.end?.result).toBe('canceled');
    expect(statesOf(progress)).toEqual({
      'web-1': 'waiting',
      'web-2': 'waiting',
      'web-3': 'waiting',
    });
    expect(web[0].service().isServing).toBe(true);
  });

  test('is completed by a node whose agent crashed during it', async () => {
    const { world, web, client } = await runningCluster(2);
    const progress = client.follow(client.restart('shop'));
    await world.until(() => web[0].service().started.length === 2);

    web[0].crash(second);

    expect(statesOf(await world.finish(progress))).toEqual({ 'web-1': 'done', 'web-2': 'done' });
  });

  test('cannot be committed, and is not evidence for content or targets', async () => {
    const { web } = await runningCluster(2);
    const atMs = web[0].clockMs();
    const restart = seal({ version: '9', atMs, type: 'restart' });
    const update = seal({ version: '9', atMs, to: { zone: 'a' } });
    const kept = committed(seal({ version: '9', atMs, isKept: true }));
    const back = committed(seal({ version: '9', atMs, type: 'rollback', inheritsTargets: true }));

    for (const envelope of [
      committed(restart),
      { ...kept, original: restart.envelope.spec },
      { ...back, original: update.envelope.spec, undoes: restart.envelope.spec },
    ])
      expect(await new Rogue(web[0]).send('commit', { envelope })).toMatchObject({
        status: 'rejected',
      });
  });
});

describe('a rollback', () => {
  test('ignores a failed restart', async () => {
    const { web, deploy, restart, rollback, versions } = await runningCluster(2);
    await deploy('2');
    web[0].service().settings = 'bad';
    await restart();
    web[0].service().settings = 'initial';

    await rollback();

    expect(versions()).toEqual(['1', '1']);
  });

  test('waits for a running restart', async () => {
    const { world, client, deploy, rollback, versions } = await runningCluster(2);
    await deploy('2');
    await world.finish(client.restart('shop'));

    await rollback();

    expect(versions()).toEqual(['1', '1']);
  });
});

describe.for(['restart', 'repeated deploy'])('a %s that applies new settings', (command) => {
  test('keeps the version of a canary that fails after its switch', async () => {
    const { world, web, client, deploy } = await runningCluster(3);
    await deploy('2');
    for (const machine of web) machine.service().settings = 'new';
    const started = command === 'restart' ? client.restart('shop') : client.update('shop', '2');
    await world.finish(started);
    const canary = web[0].engine().parts.executors.find('shop');
    await world.until(() => canary?.phase?.startsWith('healthy so far'));
    await world.until(() => !canary?.isRunning);

    web[0].service().sicken('until restarted');

    expect((await world.finish(client.follow(started))).end?.code).toBe('node-failed');
    expect(startsOf(web)).toEqual(['1,2,2,2', '1,2', '1,2']);
    expect(settingsOf(web)).toEqual(['initial', 'initial', 'initial']);
  });
});

describe('a node that refreshes an app automatically', () => {
  function changeSettings(machine: Machine, settings: string): void {
    Object.assign(machine.service(), { settings, refreshesSettings: true });
    machine.engine().refresh();
  }

  test('restores the same version after a failure, reports it, and backs off', async () => {
    const { world, web, deploy } = await runningCluster(2);
    await deploy('2');

    for (let count = 0; count < 10; count += 1) {
      changeSettings(web[0], 'bad');
      await world.clock.run(5 * second);
    }

    expect(startsOf(web)[0]).toBe('1,2,2,2');
    expect(world.monitor.announcements.at(-1)).toMatchObject({
      action: 'reconcile',
      result: 'failed',
    });
  });

  test('tries again after the backoff', async () => {
    const { clock, web } = await runningCluster(2);
    web[0].disk.isFull = true;
    changeSettings(web[0], 'new');
    await clock.run(30 * second);

    web[0].disk.isFull = false;
    await clock.run(2 * minute);

    expect(web[0].service().appliedSettings).toBe('new');
  });

  test('waits while it refuses its version', async () => {
    const { world, web } = await runningCluster(2);
    web[0].refusal = 'it lacks a secret';
    changeSettings(web[0], 'new');
    await world.clock.run(minute);
    expect(settingsOf(web)[0]).toBe('initial');

    web[0].refusal = undefined;

    await world.until(() => settingsOf(web)[0] === 'new', 15 * second);
  });

  test('does not take down the last serving node, even if the app does not drain', async () => {
    const { world, web } = await runningCluster(2, { undrained: ['shop'] });
    web[1].isDrained = true;

    changeSettings(web[0], 'new');
    await world.clock.run(minute);

    expect(settingsOf(web)[0]).toBe('initial');
  });
});
