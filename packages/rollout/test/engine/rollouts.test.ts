import { describe, expect, test } from 'vitest';
import { Client } from './world/client.js';
import { minute, second } from './world/clock.js';
import { runningCluster, statesOf } from './world/cluster.js';

describe('a node that dies', () => {
  test('just before the rollout is skipped', async () => {
    const { clock, web, ops, deploy } = await runningCluster(3);
    web[1].crash();
    clock.after(5 * second, () => ops.missing.set(web[1], 'failed'));

    const progress = await deploy('2');

    expect(progress.end?.result).toBe('succeeded');
    expect(statesOf(progress)).toMatchObject({ 'web-1': 'done', 'web-3': 'done' });
  });

  test.for([
    ['crash', 2],
    ['crash', 3],
    ['leave', 3],
  ] as const)(
    '(%s) while waiting for its turn is skipped and reported, with %i servers',
    async ([how, size]) => {
      const { world, web, begin, versions } = await runningCluster(size);
      const rollout = begin('shop', '2');
      await world.until(() => versions()[0] === '2');

      web[1][how]();
      const progress = await world.finish(rollout);

      expect(progress.end?.result).toBe('succeeded');
      expect(progress.nodes[1]).toMatchObject({ name: 'web-2', state: 'skipped' });
      web[1].start();
      await world.until(() => versions().every((version) => version === '2'), minute);
    },
  );

  test('during its step counts as failed once its lease has expired', async () => {
    const { world, web, begin, latest } = await runningCluster(3);
    void begin('shop', '2');
    await world.until(() => !web[0].service().isServing);

    web[0].crash();

    await world.until(() => latest()?.nodes[0]?.state === 'failed', 35 * second);
  });

  test('along with most others interrupts the rollout, and the survivors return to the desired state', async () => {
    const { world, web, begin, versions } = await runningCluster(5);
    const rollout = begin('shop', '2');
    await world.until(() => versions()[0] === '2');

    for (const machine of web.slice(2)) machine.crash();

    expect((await world.finish(rollout)).end).toMatchObject({
      result: 'interrupted',
      code: 'no-quorum',
    });
    await world.until(() => versions().every((version) => version === '1'), 2 * minute);
  });
});

describe('a coordinator that restarts', () => {
  test('every ten seconds keeps its leases, and still reports the signer', async () => {
    const { world, clock, ops, begin, versions } = await runningCluster(8);
    const rollout = begin('shop', '2');
    await world.until(() => versions()[0] === '2');

    for (let restarts = 0; restarts < 4; restarts += 1) {
      ops[restarts % 2 ? 'crash' : 'leave'](second);
      await clock.run(10 * second);
    }

    expect(await world.finish(rollout)).toMatchObject({ by: 'ada', end: { result: 'succeeded' } });
    expect(new Set(versions())).toEqual(new Set(['2']));
  });

  test.for([
    [20, '2'],
    [120, '1'],
  ] as const)(
    'after %i s leaves the cluster at version %s, and deletes the key',
    async ([seconds, version]) => {
      const { world, clock, ops, begin, versions } = await runningCluster(3);
      void begin('shop', '2');
      await world.until(() => versions()[0] === '2');

      ops.crash(seconds * second);
      await clock.run(4 * minute);

      expect(versions()).toEqual([version, version, version]);
      expect([...ops.disk.state.deploy.values()].join()).not.toContain('privateKey');
    },
  );
});

describe('a target that restarts', () => {
  test('just before the end still stores the spec', async () => {
    const { world, web, begin } = await runningCluster(3);
    // The nodes must learn the spec only from the coordinator's final message.
    world.network.drops = ({ name }) => name === 'digest';
    const rollout = begin('shop', '2');
    const last = web[2].engine().parts.executors.find('shop');
    await world.until(() => last?.phase === 'healthy so far, watching for another 1 s');

    for (const machine of web.slice(0, 2)) machine.crash(50);
    await world.finish(rollout);

    const stored = web.map((machine) => machine.engine().parts.store.newest('shop')?.version);
    expect(stored).toEqual(['2', '2', '2']);
  });

  test('just before its turn is still repaired', async () => {
    const { world, web, begin, latest } = await runningCluster(3);
    for (const machine of web.slice(0, 2)) machine.service().isChangedByHand = true;
    const rollout = begin('shop', '1');
    await world.until(() => latest()?.nodes[0]?.state === 'done');

    web[1].crash(50);
    await world.finish(rollout);

    expect(web[1].service().isChangedByHand).toBe(false);
  });

  test('after a crash retries its command once, after draining', async () => {
    const { world, clock, web, begin } = await runningCluster(2);
    const { started } = web[0].service();
    const rollout = begin('shop', '2');
    await world.until(() => started.length === 2);

    web[0].crash(0);
    await clock.run(0.9 * second);
    expect(started).toHaveLength(2);

    expect((await world.finish(rollout)).end?.result).toBe('succeeded');
    expect(started).toEqual(['1', '2', '2']);
  });
});

test.for(['inspect', 'survey', 'acquire', 'admit', 'step', 'poll', 'commit', 'release'])(
  'a live node that misses one %s still gets the version, and is free for the next rollout',
  async (lost) => {
    const { world, clock, web, deploy } = await runningCluster(2, { isSigned: false });
    let hasDropped = false;
    world.network.drops = ({ name, to }) => {
      if (hasDropped || name !== lost || to !== web[1]) return false;
      hasDropped = true;
      return true;
    };

    expect(statesOf(await deploy('2'))).toEqual({ 'web-1': 'done', 'web-2': 'done' });
    await clock.run(second);

    expect(hasDropped).toBe(true);
    expect((await deploy('3', { waits: false })).end?.result).toBe('succeeded');
  },
);

test('a node that is switching to another version ends up with the desired one', async () => {
  const { world, client, deploy, versions } = await runningCluster(2);
  const rollout = await world.finish(client.update('shop', '2'));
  await world.until(() => versions()[0] === '2');
  await world.finish(client.operator.control('unlock', 'shop', rollout));

  expect(statesOf(await deploy('1'))).toEqual({ 'web-1': 'done', 'web-2': 'unchanged' });
  expect(versions()).toEqual(['1', '1']);
});

test('a node that a new coordinator recently failed to reach takes part in the next rollout', async () => {
  const { world, clock, web, ops, deploy, versions } = await runningCluster(2);
  web[1].isDeafTo.add(ops);
  ops.recreate(0);
  await clock.run(10 * second);
  await expect(deploy('2')).rejects.toMatchObject({ code: 'UNREACHABLE' });

  web[1].isDeafTo.clear();
  world.network.drops = ({ name }) => name === 'digest';
  await deploy('2');

  expect(versions()).toEqual(['2', '2']);
});

test('a failed node causes the others to be rolled back', async () => {
  const { web, deploy, versions } = await runningCluster(3);
  web[2].disk.isFull = true;

  const progress = await deploy('2');

  expect(progress.end).toMatchObject({ code: 'node-failed', reason: 'web-3: no space left' });
  expect(statesOf(progress)).toEqual({ 'web-1': 'undone', 'web-2': 'undone', 'web-3': 'failed' });
  expect(versions()).toEqual(['1', '1', '1']);
  expect(web[2].service().started).toEqual(['1']);
});

test('a version that fills the disk is rolled back', async () => {
  const { world, web, begin, versions } = await runningCluster(2);
  const rollout = begin('shop', '2');
  await world.until(() => versions()[0] === '2');

  web[0].disk.isFull = true;

  expect((await world.finish(rollout)).end?.reason).toBe('web-1: no space left (rolled back to 1)');
  expect([versions()[0], web[0].service().isServing]).toEqual(['1', true]);
});

test('a change that was rolled back on a full disk does not resume after a restart', async () => {
  const { world, clock, web, deploy, versions } = await runningCluster(3);
  const [{ disk }] = web;
  web[0].crash();
  await clock.run(30 * second);
  await deploy('2');
  web[0].start();
  await world.until(() => web[0].service().started.includes('2'));
  web[0].exhaustDisk();
  await clock.run(20 * second);
  expect(versions()[0]).toBe('1');

  web[0].crash(second);
  disk.isFull = false;
  await clock.run(5 * minute);

  expect(versions()).toEqual(['2', '2', '2']);
});

test('a version that was undone on a full disk does not count as installed after a restart', async () => {
  const { world, clock, web, begin, deploy, versions } = await runningCluster(3);
  const rollout = begin('shop', '2');
  await world.until(() => versions()[1] === '2');
  for (const machine of web) machine.exhaustDisk();
  await world.finish(rollout);
  expect(versions()).toEqual(['1', '1', '1']);
  web[0].crash();
  for (const { disk } of web) disk.isFull = false;
  await clock.run(30 * second);
  await deploy('2');

  web[0].start();
  await clock.run(2 * minute);

  expect(versions()).toEqual(['2', '2', '2']);
});

test('a node that restarts after an undo on a full disk reports the version that it runs', async () => {
  const { world, clock, web, client, begin, versions } = await runningCluster(3);
  const rollout = begin('shop', '2');
  await world.until(() => versions()[1] === '2');
  for (const machine of web) machine.exhaustDisk();
  await world.finish(rollout);

  web[0].crash(second);
  await clock.run(minute);

  expect(versions()[0]).toBe('1');
  const { resources } = await world.finish(client.requests.status({}));
  expect(resources[0]?.nodes[0]).toMatchObject({ name: 'web-1', version: '1' });
});

test('a node with a full disk can coordinate', async () => {
  const { ops, deploy } = await runningCluster(2);
  ops.disk.isFull = true;

  expect((await deploy('2')).end?.result).toBe('succeeded');
});

test.for([
  [1, 'incomplete', '2'],
  [2, 'failed', '1'],
] as const)(
  'a spec that is dated in the future for %i of 3 nodes ends as %s',
  async ([count, result, version]) => {
    const { web, deploy, versions } = await runningCluster(3);
    for (const machine of web.slice(0, count)) machine.clockErrorMs = -60 * minute;

    const { end } = await deploy('2', { plan: { maxFailures: 2 } });

    expect([end?.result, versions()[2]]).toEqual([result, version]);
  },
);

test('a node that refuses the content is left out if -max-failures allows it', async () => {
  const { web, deploy, versions } = await runningCluster(3);
  web[1].refusal = 'wrong architecture';

  const { nodes } = await deploy('2', { plan: { maxFailures: 1 } });

  expect(nodes[1]).toEqual({ name: 'web-2', state: 'rejected', reason: 'wrong architecture' });
  expect(versions()).toEqual(['2', '1', '2']);
});

describe('a rollout that pauses after its canary', () => {
  async function paused() {
    const cluster = await runningCluster(3);
    const { world, clock, client, latest, versions } = cluster;
    const rollout = await world.finish(
      client.update('shop', '2', { plan: { pauseMs: 5 * minute } }),
    );
    await world.until(() => latest()?.pausedUntilMs);
    await clock.run(2 * minute);
    expect(versions()).toEqual(['2', '1', '1']);
    return { ...cluster, rollout };
  }

  test.for([
    ['promote', { result: 'succeeded' }, '2'],
    ['cancel', { result: 'canceled', reason: 'canceled by ada' }, '1'],
    [undefined, { result: 'canceled', code: 'pause-expired' }, '1'],
  ] as const)('after %s finishes as %o', async ([verb, end, version]) => {
    const { world, web, client, rollout, versions } = await paused();

    if (verb) await world.finish(new Client(web[2]).operator.control(verb, 'shop', rollout));

    expect((await world.finish(client.follow(rollout))).end).toMatchObject(end);
    expect(versions()).toEqual([version, version, version]);
  });

  test('fails if the canary becomes unhealthy during the pause', async () => {
    const { world, web, client, rollout, versions } = await paused();

    web[0].service().sicken('until restarted');

    expect((await world.finish(client.follow(rollout), minute)).end?.code).toBe('node-failed');
    expect(versions()).toEqual(['1', '1', '1']);
  });
});
