// @module-tag ci
import { expect, test } from 'vitest';
import { readStatus } from '../../src/client/requests.js';
import { collectHistory } from '../../src/history/collect-history.js';
import { Client } from './world/client.js';
import { minute } from './world/clock.js';
import { runningCluster } from './world/cluster.js';
import { World } from './world/world.js';

const title = 'deploy, status and history work on %i nodes with 63-character names';

// With 260 nodes, the progress needs a second page. With more than about 950, the node names alone
// would exceed the message size limit.
test.for([260])(title, { timeout: 300_000 }, checkLargeCluster);
test.for([2_000])(title, { timeout: 600_000, tags: ['nightly'] }, checkLargeCluster);

async function checkLargeCluster(size: number): Promise<void> {
  const plugins = ['deploy'] as const;
  const servers = Array.from({ length: size }, (_, index) => ({
    name: `${index}`.padStart(63, 'n'),
    tags: { role: 'web' },
    services: ['shop'],
    plugins,
  }));
  const machines = [...servers, { name: 'ops', tags: {}, services: [], plugins }];
  const world = new World({ machines, isSigned: false });
  const ops = world.machine('ops');
  const web = world.machines.slice(0, size);
  for (const machine of web) machine.knowsOnly = [machine, ops];
  world.isContentEverywhere = true;
  await world.clock.run(100);
  const client = new Client(ops);

  const started = client.update('shop', '1', { plan: { canary: 0, batch: '100%' } });
  const { end, nodes } = await world.finish(client.follow(started), 5 * minute);
  const [status] = await world.finish(readStatus(client.requests.status));
  const history = await world.finish(collectHistory(ops.engine().parts.host, 0));

  expect(Object.fromEntries(world.violations)).toEqual({});
  expect(end).toEqual({ result: 'succeeded', atMs: expect.any(Number) });
  expect(nodes.filter(({ state }) => state === 'done')).toHaveLength(size);
  expect(web.filter(({ disk }) => disk.state.deploy.has('specs.json'))).toHaveLength(size);
  expect(status?.nodes.filter(({ isCurrent }) => isCurrent)).toHaveLength(size);
  expect(history.entries).toMatchObject([{ result: 'succeeded', nodes: { count: size } }]);
}

test('history transfers each entry once, no matter how many nodes have it', async () => {
  const { world, clock, web, ops, deploy } = await runningCluster(10, { isSigned: false });
  const plan = { canary: 0, batch: '100%' };
  for (const version of ['2', '3']) await deploy(version, { plan });
  await deploy('4', { plan, to: { zone: 'a' } });
  web[1].recreate(0);
  await clock.run(minute);
  world.network.traffic.clear();

  const { entries } = await world.finish(collectHistory(ops.engine().parts.host, 0));

  expect(entries.map(({ action, version }) => `${action} ${version}`)).toEqual([
    'update 1',
    'update 2',
    'update 3',
    'update 4',
    'reconcile 3',
  ]);
  const { traffic } = world.network;
  expect(traffic.get('historyEntries')?.replyBytes).toBeLessThan(
    1.1 * JSON.stringify(entries).length,
  );
  expect(traffic.get('historyIds')?.count).toBe(3);
});
