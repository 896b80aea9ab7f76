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
