import { expect, test } from 'vitest';
import { collectHistory } from '../../src/history/collect-history.js';
import { second } from './world/clock.js';
import { runningCluster } from './world/cluster.js';

test('the history asks a silent member again, and then names it', async () => {
  const { world, web, ops } = await runningCluster(2);
  const host = ops.agent?.engines.get('deploy')?.parts.host ?? expect.fail();
  let losses = 0;
  world.network.drops = ({ name, to }) =>
    name === 'historyDigests' && (to === web[1] || (to === web[0] && losses++ === 0));
  expect((await world.finish(collectHistory(host, 0))).silent.names).toEqual(['web-2']);

  world.network.drops = ({ name }) => name === 'historyEntries';
  expect((await world.finish(collectHistory(host, 0))).silent.names).toContain('web-1');
});

test('unlocking names a silent node, which may still hold its lease', async () => {
  const { world, web, client } = await runningCluster(2);
  const rollout = await world.finish(client.update('shop', '2'));
  await world.clock.run(second);
  world.network.drops = ({ name, to }) => name === 'unlock' && to === web[1];
  const { refusal } = await world.finish(client.operator.control('unlock', 'shop', rollout));
  expect(refusal).toBe('no response from web-2');
});

test('a deploy asks a member without an inventory entry only while it may be a newcomer', async () => {
  const { world, clock, ops, deploy } = await runningCluster(2);
  const asked: string[] = [];
  world.network.drops = ({ name, from, to }) => {
    if (to.name === 'serf' && (name === 'inspect' || name === 'survey')) asked.push(name);
    return from.name === 'serf' || to.name === 'serf';
  };
  world.add({ name: 'serf', tags: {}, services: [], plugins: [] });
  await clock.run(10 * second);
  // A real agent computes the status whenever a member joins.
  ops.agent?.inventory.status();
  await deploy('2', { to: {} });
  expect(asked.splice(0)).toContain('inspect');

  await clock.run(120 * second);

  expect((await deploy('3', { to: {} })).end?.result).toBe('succeeded');
  expect(asked).toEqual([]);
});
