// @module-tag ci
import { describe, expect, test, vi } from 'vitest';
import { minute, second } from './world/clock.js';
import { emptyCluster, runningCluster, statesOf } from './world/cluster.js';

/**
 * Creates a cluster that has the app and its file, in which `web-3` is about to start as an empty
 * machine.
 */
async function withNewNode() {
  const cluster = await runningCluster(3);
  const { world, web, begin, client } = cluster;
  await world.finish(begin('shop.conf', 'a'));
  web[2].recreate(second);
  async function problem() {
    const { resources } = await world.finish(client.requests.status({ resource: 'shop' }));
    return resources[0]?.nodes.find(({ name }) => name === 'web-3')?.problem;
  }
  return { ...cluster, service: web[2].service(), problem };
}

describe('the first release on a node', () => {
  test('waits for a slow file, reports that, and starts without backoff', async () => {
    const { world, service, problem } = await withNewNode();
    service.refusals.files = 'it is not a recipient';
    await world.clock.run(3 * minute);
    expect(await problem()).toBe('waiting for shop.conf: it is not a recipient');

    service.refusals.files = undefined;

    await world.until(() => service.started.length === 2, 20 * second);
    expect(service.started).toEqual(['a', '1']);
  });

  test('names a file that was lost with its machines, and starts once it is pushed again', async () => {
    const { world, web, ops, begin, problem, versions } = await withNewNode();
    for (const machine of web) machine.recreate(second);
    ops.disk.content.delete('files a');
    await world.clock.run(2 * minute);
    expect(await problem()).toBe(
      'waiting for shop.conf: no live member has the content; unless a member that has it comes back, send it again with "tserf files"',
    );

    await world.finish(begin('shop.conf', 'a'));

    await world.until(() => versions().every((version) => version === '1'), minute);
  });

  test('no longer names a file that has arrived, if the release itself is lost', async () => {
    const { world, web, ops, begin, problem } = await withNewNode();
    for (const machine of web) machine.recreate(second);
    ops.disk.content.clear();
    await world.clock.run(2 * minute);

    await world.finish(begin('shop.conf', 'a'));
    await world.clock.run(minute);

    expect(await problem()).toBe(
      'no live member has the content; unless a member that has it comes back, send it again with "tserf deploy"',
    );
  });

  test('waits until the other plugin knows which files exist', async () => {
    const { world, web, service, problem } = await withNewNode();
    world.network.drops = ({ plugin, from, name }) =>
      plugin === 'files' && from === web[2] && name === 'specs';
    await world.clock.run(2 * minute);
    expect(await problem()).toMatch(/^waiting for the plugin files to reach another member/);

    world.network.drops = () => false;

    await world.until(() => service.started.length === 2, minute);
    expect(service.started).toEqual(['a', '1']);
  });

  test('is excluded from a deploy while a file is missing, and then reconciles', async () => {
    const { world, service, deploy } = await withNewNode();
    service.refusals.files = 'it is not a recipient';
    await world.clock.run(minute);

    expect(statesOf(await deploy('2'))).toEqual({
      'web-1': 'done',
      'web-2': 'done',
      'web-3': 'rejected',
    });
    service.refusals.files = undefined;

    await world.until(() => service.started.length === 2, minute);
    expect(service.started).toEqual(['a', '2']);
  });

  test('is not blocked by a file that cannot reload a service without a release', async () => {
    const { world, web, service } = await withNewNode();
    await world.until(() => web[2].agent?.isStarted);
    const start = () => Promise.reject(new Error('shop is not running'));
    Object.assign(web[2].engine('files').parts.host.resource('shop.conf') ?? expect.unreachable(), {
      start,
    });

    await world.until(() => service.isServing, minute);

    expect(service.installed).toEqual({ deploy: '1', files: 'a' });
  });
});

test('a node that has a release does not wait for files', async () => {
  const { world, web, begin, deploy, versions } = await runningCluster(3);
  web[2].service().refusals.files = 'it is not a recipient';
  await world.finish(begin('shop.conf', 'a'));

  await deploy('2');

  expect(versions()).toEqual(['2', '2', '2']);
});

test('a node that refuses a spec only after its sync waits without backoff', async () => {
  const { world, web, versions } = await runningCluster(3);
  web[2].recreate(second);
  await world.until(() => web[2].agent?.isStarted);
  const { antiEntropy, executors, store } = web[2].engine().parts;
  const refuses = vi.spyOn(executors.open('shop'), 'refusal');
  const sync = antiEntropy.sync.bind(antiEntropy);
  vi.spyOn(antiEntropy, 'sync').mockImplementation(async () => {
    await sync();
    if (refuses.mock.calls.length > 0 && store.newest('shop'))
      web[2].service().refusals.deploy = 'it lacks a secret';
  });
  await world.until(() => web[2].service().refusals.deploy);
  await world.clock.run(5 * second);
  vi.restoreAllMocks();

  web[2].service().refusals.deploy = undefined;

  await world.until(() => versions()[2] === '1', 20 * second);
});

test('the companions are not read until there is a release', async () => {
  const { web, deploy, versions } = await emptyCluster(1);
  const resource = web[0].engine().parts.host.resource('shop') ?? expect.unreachable();
  Object.defineProperty(resource, 'companions', {
    get() {
      if (versions()[0] === undefined) throw new Error('no release yet');
      return undefined;
    },
  });

  expect((await deploy('1')).end?.result).toBe('succeeded');
});
