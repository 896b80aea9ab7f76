// @module-tag ci
import { describe, expect, test } from 'vitest';
import { minute, second } from './world/clock.js';
import { runningCluster } from './world/cluster.js';
import type { Machine } from './world/machine.js';

const truncated = '{"version":1,"da';
const unreadable = { code: 'STATE_UNREADABLE' };

/** Restarts the machines with a file replaced, or removed if `text` is undefined. */
async function restartWith(
  machines: readonly [Machine, ...Machine[]],
  path: string,
  text: string | undefined,
) {
  for (const machine of machines) {
    machine.crash(second);
    if (text === undefined) machine.disk.state.deploy.delete(path);
    else machine.disk.state.deploy.set(path, text);
  }
  const { world } = machines[0];
  const untilMs = world.clock.nowMs + 3 * minute;
  await world.until(() => world.clock.nowMs > untilMs);
}

async function statusOn(machine: Machine) {
  const status = machine.engine().requests.status({ resource: 'shop' });
  return (await machine.world.finish(status)).resources[0]?.nodes;
}

describe('unreadable specs', () => {
  test('are kept, and restored from another member without a restart of the service', async () => {
    const { web, ops } = await runningCluster(2);
    const files = web[0].disk.state.deploy;
    const intact = files.get('specs.json');

    await restartWith([web[0]], 'specs.json', truncated);

    expect([files.get('specs.json'), files.get('specs.json.unreadable')]).toEqual([
      intact,
      truncated,
    ]);
    expect(await statusOn(ops)).toMatchObject([{ isCurrent: true }, { isCurrent: true }]);
    expect(web[0].service().started).toEqual(['1']);
  });

  test('are not restored from members that have lost some too', async () => {
    const { web, ops, deploy } = await runningCluster(2);
    const partial = ops.disk.state.deploy.get('specs.json')?.replace('[', '[{},');

    await restartWith([ops, ...web], 'specs.json', partial);

    await expect(statusOn(ops)).rejects.toMatchObject(unreadable);
    await expect(deploy('2')).rejects.toThrow('cannot read specs.json');
    expect(ops.disk.state.deploy.get('specs.json')).toBe(partial);
    expect(web[0].service().isServing).toBe(true);
  });

  test('are not restored from a member that is behind the installed version', async () => {
    const { web, ops, deploy, versions } = await runningCluster(2);
    const outdated = ops.disk.state.deploy.get('specs.json');
    await deploy('2');
    ops.crash(second);
    ops.disk.state.deploy.set('specs.json', outdated ?? '');

    await restartWith([web[0], web[1]], 'specs.json', truncated);

    expect(versions()).toEqual(['2', '2']);
    const row = { isCurrent: false, problem: expect.stringContaining('cannot read specs.json') };
    expect(await statusOn(ops)).toMatchObject([row, row]);
  });
});

test('status warns if the specs have been removed from every member', async () => {
  const { web, ops, deploy } = await runningCluster(2);

  await restartWith([ops, ...web], 'specs.json', undefined);

  const warnings = async () => (await statusOn(ops))?.map(({ warning }) => warning);
  expect(await warnings()).toEqual(Array(2).fill(expect.stringContaining('no desired version')));
  await deploy('2');
  expect(await warnings()).toEqual([undefined, undefined]);
});

test('a resource stays stopped if the specs have been removed, until a rollout starts it', async () => {
  const { world, clock, web, ops, client, deploy } = await runningCluster(2);
  const stopped = () => web.map((each) => each.service().isStopped);
  await world.finish(client.operator.stop('shop'));
  await clock.run(minute);

  await restartWith([ops, ...web], 'specs.json', undefined);

  expect((await deploy('2')).end?.reason).toContain('-start');
  expect(stopped()).toEqual([true, true]);
  expect((await deploy('2', { starts: true })).end?.result).toBe('succeeded');
  expect(stopped()).toEqual([false, false]);
});

test.for(['journals/shop.json', 'migrations/shop.json'])(
  'a node with an unreadable %s keeps serving, and refuses changes until it is moved away',
  async (path) => {
    const { web, ops, deploy, versions } = await runningCluster(3);
    const problem = expect.stringContaining(`cannot read ${path}`);

    await restartWith([web[0]], path, truncated);
    expect((await statusOn(ops))?.[0]).toMatchObject({ isCurrent: false, problem });
    const { nodes } = await deploy('2', { plan: { maxFailures: 1 } });
    expect(nodes[0]).toMatchObject({ name: 'web-1', reason: problem });
    expect(web[0].service()).toMatchObject({ started: ['1'], isServing: true });
    expect(web[0].disk.state.deploy.get(path)).toBe(truncated);

    await restartWith([web[0]], path, undefined);
    expect(versions()).toEqual(['2', '2', '2']);
  },
);

test('a node with an unreadable record of migrations does not coordinate', async () => {
  const { ops, deploy } = await runningCluster(2);

  await restartWith([ops], 'migrations/shop.json', truncated);

  await expect(deploy('2')).rejects.toThrow('cannot read migrations/shop.json');
});

test('an invalid entry does not discard the rest of the history', async () => {
  const { ops } = await runningCluster(2);
  const damaged = ops.disk.state.deploy.get('history.json')?.replace('[', '[{},');

  await restartWith([ops], 'history.json', damaged);

  expect(ops.history().at(-1)?.version).toBe('1');
  expect(ops.disk.state.deploy.get('history.json.unreadable')).toBe(damaged);
});

test.for(['admissions', 'integrity', 'originals', 'running'])(
  'an unreadable file in %s is kept, and does not block the next rollout',
  async (dir) => {
    const { web, deploy } = await runningCluster(2);

    await restartWith([web[0]], `${dir}/shop.json`, truncated);
    await deploy('2');

    expect(web[0].service().started).toEqual(['1', '2']);
    expect(web[0].disk.state.deploy.get(`${dir}/shop.json.unreadable`)).toBe(truncated);
  },
);
