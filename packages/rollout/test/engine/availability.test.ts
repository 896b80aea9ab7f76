// @module-tag ci
import { describe, expect, test } from 'vitest';
import { Client } from './world/client.js';
import { minute, second } from './world/clock.js';
import { emptyCluster, runningCluster, statesOf } from './world/cluster.js';
import type { Query } from './world/network.js';

const lastServing = { result: 'failed', code: 'last-serving-node' };

describe('with one of two servers unavailable', () => {
  test('the one that is down changes first, and the other follows once it serves again', async () => {
    const { world, clock, web, begin, versions } = await runningCluster(2);
    web[1].service().sicken('until restarted');
    await clock.run(20 * second);

    const progress = begin('shop', '2');
    await world.until(() => !web[0].service().isServing);

    expect([web[1].service().isServing, versions()]).toEqual([true, ['1', '2']]);
    expect((await world.finish(progress)).end?.result).toBe('succeeded');
  });

  test('a server that stays down stops the rollout before the healthy one is touched', async () => {
    const { clock, web, deploy } = await runningCluster(2);
    web[1].service().sicken('lasting');
    await clock.run(20 * second);

    const progress = await deploy('2');

    expect(progress.end).toMatchObject(lastServing);
    expect(progress.end?.reason).toContain(
      'web-1 is the last node that serves shop (web-2 is down)',
    );
    expect(statesOf(progress)['web-2']).toBe('still-down');
    expect(web[0].service().started).toEqual(['1']);
  });

  test('a bad release fails if a server recovers on its previous release', async () => {
    const { clock, web, deploy } = await runningCluster(3);
    web[1].service().sicken('until restarted');
    await clock.run(20 * second);

    const progress = await deploy('bad');

    expect([progress.end?.code, statesOf(progress)['web-2']]).toEqual(['node-failed', 'failed']);
    expect([web[0].service().started, web[2].service().started]).toEqual([['1'], ['1']]);
  });

  test('a server that has only just become unhealthy is not relied on', async () => {
    const { web, deploy } = await runningCluster(2);
    web[1].service().sicken('lasting');

    expect((await deploy('2')).end).toMatchObject(lastServing);
    expect(web[0].service().started).toEqual(['1']);
  });

  test.for([
    ['drained', 'is drained', { role: 'web' }],
    ['drained', 'is drained', { zone: 'a' }],
    ['dead', 'is unreachable', { role: 'web' }],
    ['dead', 'is unreachable', { zone: 'a' }],
    ['dead', 'is unreachable', {}],
  ] as const)(
    'a %s server (%s) stops a rollout to %o before any change',
    async ([state, text, to]) => {
      const { clock, web, deploy, versions } = await runningCluster(2);
      if (state === 'dead') web[1].crash();
      else web[1].isDrained = true;
      await clock.run(minute);

      const { end } = await deploy('2', { to });

      expect(end).toMatchObject({
        ...lastServing,
        reason: expect.stringContaining(`web-2 ${text}`),
      });
      expect(end?.reason?.includes('"tserf retire web-2"')).toBe(state === 'dead');
      expect(versions()).toEqual(['1', '1']);
    },
  );

  test('-allow-downtime is not suggested if the change has brought down the other nodes', async () => {
    const { world, web, begin, versions } = await runningCluster(2);
    const rollout = begin('shop', '2', { plan: { canary: 0, maxFailures: 1 } });
    await world.until(() => versions()[0] === '2');
    web[0].crash();

    const { end } = await world.finish(rollout);

    expect(end?.code).toBe('last-serving-node');
    expect(end?.reason).toContain('web-1: it stopped responding during the change');
    expect(end?.reason).not.toContain('-allow-downtime');
  });

  test('-allow-downtime takes down the last serving node', async () => {
    const { web, deploy, versions } = await runningCluster(2);
    web[1].isDrained = true;

    await deploy('2', { plan: { allowDowntime: true } });

    expect(versions()).toEqual(['2', '2']);
  });

  test('a server that has left gracefully does not count', async () => {
    const { clock, web, deploy } = await runningCluster(2);
    web[1].leave();
    await clock.run(10 * second);

    expect((await deploy('2')).end?.result).toBe('succeeded');
  });

  test('a reconciliation waits while the other server has stopped reporting the service', async () => {
    const { clock, web, deploy, versions } = await runningCluster(2);
    await deploy('2', { to: { zone: 'b' } });
    Object.assign(web[1].agent?.services.node ?? {}, { known: () => undefined });
    web[0].tags = { role: 'web', zone: 'b' };

    await clock.run(minute);

    expect(versions()).toEqual(['1', '2']);
  });

  test.for(['responds', 'is silent'])(
    'a reconciliation waits for the first release of the other server, which %s',
    async (behavior) => {
      const { world, clock, web, deploy, versions } = await runningCluster(2);
      await deploy('2', { to: { zone: 'b' } });
      web[1].recreate(second);
      web[1].refusal = 'not yet';
      await clock.run(minute);
      world.network.drops = ({ name, to }) =>
        behavior === 'is silent' && name === 'survey' && to === web[1];
      web[0].tags = { role: 'web', zone: 'b' };

      await clock.run(2 * minute);
      expect(versions()).toEqual(['1', undefined]);

      web[1].refusal = undefined;
      world.network.drops = () => false;
      await world.until(() => versions().every((version) => version === '2'), 2 * minute);
    },
  );

  test('a reconciliation does not wait for a dead server that has no release', async () => {
    const { world, clock, web, deploy, versions } = await runningCluster(2);
    await deploy('2', { to: { zone: 'b' } });
    web[1].recreate(second);
    web[1].refusal = 'not yet';
    await clock.run(minute);
    web[1].crash();
    await clock.run(minute);
    web[0].tags = { role: 'web', zone: 'b' };

    await world.until(() => versions()[0] === '2', minute);
  });

  test('a reconciliation waits, reports why, and continues once the other server is back', async () => {
    const { world, clock, web, client, deploy, versions } = await runningCluster(2);
    await deploy('2', { to: { zone: 'b' } });
    web[1].isDrained = true;
    web[0].tags = { role: 'web', zone: 'b' };
    await clock.run(2 * minute);

    const { resources } = await world.finish(client.requests.status({}));
    expect(resources[0]?.nodes[0]?.problem).toContain('the last node that serves shop');
    expect(versions()).toEqual(['1', '2']);

    web[1].isDrained = false;
    await world.until(() => versions()[0] === '2', minute);
  });
});

test('a hotfix is not blocked when the service is down everywhere', async () => {
  const { clock, web, deploy, versions } = await runningCluster(3);
  for (const machine of web) machine.service().sicken('until restarted');
  await clock.run(20 * second);

  await deploy('2');

  expect(versions()).toEqual(['2', '2', '2']);
});

test('a rollout fails if no node is healthy afterward', async () => {
  const { clock, web, deploy, versions } = await runningCluster(2);
  for (const machine of web) machine.service().sicken('lasting');
  await clock.run(20 * second);

  expect((await deploy('2')).end).toMatchObject({ result: 'failed', code: 'no-healthy-node' });
  expect(versions()).toEqual(['1', '1']);
});

test('a batch of all nodes still leaves one serving', async () => {
  const { world, web, begin } = await runningCluster(4);
  let fewest = web.length;

  const progress = begin('shop', '2', { plan: { canary: 0, batch: '100%' } });
  await world.until(() => {
    fewest = Math.min(fewest, web.filter((machine) => machine.service().isServing).length);
    return web.every((machine) => machine.service().installed.deploy === '2');
  });

  expect(fewest).toBe(1);
  expect((await world.finish(progress)).end?.result).toBe('succeeded');
});

test('deploys of two apps run in parallel, and each drains only its own app', async () => {
  const { world, web, begin } = await runningCluster(2, { services: ['shop', 'blog'] });
  const drained = () => web.map(({ agent }) => agent?.services.drained.join());

  const shop = begin('shop', '2');
  await world.until(() => drained()[1] === 'shop');
  const blog = begin('blog', '2');
  await world.until(() => drained()[0] === 'blog');

  expect(drained()).toEqual(['blog', 'shop']);
  expect([web[0].service('shop').isServing, web[1].service('blog').isServing]).toEqual([
    true,
    true,
  ]);
  const ends = (await world.finish(Promise.all([shop, blog]))).map(({ end }) => end?.result);
  expect(ends).toEqual(['succeeded', 'succeeded']);
});

test('a push waits for a deploy of the same service', async () => {
  const { world, web, ops, begin, versions } = await runningCluster(2);
  const ahead = new Set<string>();
  void begin('shop', '2');
  await world.until(() => !web[0].service().isServing);

  await world.finish(
    new Client(ops, 'files').update('shop.conf', 'a', {
      onWait: ({ description }) => void ahead.add(description),
    }),
  );

  expect([...ahead]).toEqual(['"deploy shop 2" by ada']);
  expect(versions()).toEqual(['2', '2']);
});

test('a failed first push leaves nothing in the drain tag', async () => {
  const { world, clock, web, begin, versions } = await runningCluster(2);
  for (const machine of web) machine.service().sicken('lasting');

  expect((await world.finish(begin('shop.conf', 'a'))).end?.result).toBe('failed');
  await clock.run(5 * second);

  expect(versions('shop.conf')).toEqual([undefined, undefined]);
  expect(web.flatMap(({ agent }) => agent?.services.drained)).toEqual([]);
});

test('a node without a release is drained before it has heard from any peer', async () => {
  const { web } = await emptyCluster(1);

  expect(web[0].agent?.services.drained).toEqual(['shop']);
});

describe('a stale decision is not acted on', () => {
  const isApply = ({ name, input }: Query) => name === 'step' && input['step'] === 'apply';

  test('a lost step is not retried once its node has become the last one serving', async () => {
    const { world, clock, web, begin, latest } = await runningCluster(2);
    world.network.drops = isApply;
    const progress = begin('shop', '2');
    await world.until(() => latest()?.nodes[0]?.state === 'applying');

    web[1].isDrained = true;
    await clock.run(20 * second);
    world.network.drops = () => false;

    expect((await world.finish(progress)).end).toMatchObject(lastServing);
    expect(web[0].service().started).toEqual(['1']);
  });

  test('a withdrawn step does not start if its message arrives late', async () => {
    const { world, web, begin, latest } = await runningCluster(2);
    const heldBack: Query[] = [];
    world.network.drops = (query) =>
      isApply(query) && query.to === web[0] && heldBack.push(query) > 0;
    const progress = begin('shop', '2');
    await world.until(() => latest()?.nodes[0]?.state === 'applying');
    web[1].service().sicken('until restarted');
    await world.until(() => latest()?.nodes[0]?.state === 'waiting');

    const late = await world.finish(
      Promise.all(heldBack.map((query) => world.network.deliver(query))),
    );
    world.network.drops = () => false;

    expect(late.at(-1)?.reply).toMatchObject({ status: 'rejected', code: 'lease-expired' });
    expect((await world.finish(progress)).end?.result).toBe('succeeded');
  });

  test('a restarted coordinator does not overlook a bystander that has not responded yet', async () => {
    const { world, clock, web, ops, begin, latest } = await runningCluster(2);
    world.isContentEverywhere = true;
    void begin('shop', '2', { to: { zone: 'a' } });
    await world.until(() => latest()?.nodes[0]?.state === 'preparing');

    ops.crash(10 * second);
    web[1].crash();
    await clock.run(2 * minute);

    expect(latest()?.end).toMatchObject(lastServing);
    expect(web[0].service().started).toEqual(['1']);
  });

  test('a reconciliation checks the other nodes last, no matter how long syncing with its peers takes', async () => {
    const { world, clock, web, deploy } = await runningCluster(3);
    await deploy('2', { to: { zone: 'b' } });
    await clock.run(30 * second);
    world.network.drops = ({ name, from }) => {
      const holder = web[0].agent?.leases.holderOf(['service:shop']);
      if (name === 'digest' && from === web[0] && holder !== undefined)
        for (const other of web.slice(1)) other.isDrained = true;
      return name === 'digest';
    };

    web[0].tags = { role: 'web', zone: 'b' };
    await clock.run(2 * minute);

    expect(web[1].isDrained).toBe(true);
    expect(web[0].service().started).toEqual(['1']);
  });
});

test('a target that drops the app between the census and its lease is no witness', async () => {
  const { world, clock, web, deploy } = await runningCluster(3);
  web[2].isDrained = true;
  await clock.run(5 * second);
  world.network.drops = ({ name, to }) => {
    if (name === 'acquire' && to === web[1] && to.services.size > 0) to.reconfigure([]);
    return false;
  };

  const progress = await deploy('2');

  expect(statesOf(progress)['web-2']).toBe('rejected');
  expect(progress.end).toMatchObject(lastServing);
  expect(web[0].service().started).toEqual(['1']);
});
