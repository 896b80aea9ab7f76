import { expect, test } from 'vitest';
import { second } from './world/clock.js';
import { runningCluster } from './world/cluster.js';

test('an overloaded node that keeps its lease gets time to admit the spec', async () => {
  const { world, clock, begin, versions } = await runningCluster(2);
  world.network.drops = ({ name }) => name === 'admit';

  const deploying = begin('shop', '2');
  await clock.run(20 * second);
  world.network.drops = () => false;

  expect((await world.finish(deploying)).end).toMatchObject({ result: 'succeeded' });
  expect(versions()).toEqual(['2', '2']);
});

test('a rollout that no node admits in time reports one of those nodes', async () => {
  const { world, deploy } = await runningCluster(2);
  world.network.drops = ({ name }) => name === 'admit';

  expect((await deploy('2')).end).toMatchObject({
    code: 'no-healthy-node',
    reason: 'no node is healthy on 2 (web-1: it is not responding)',
  });
});
