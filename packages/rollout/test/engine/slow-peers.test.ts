// @module-tag ci

import { describe, expect, test } from 'vitest';
import { minute, second } from './world/clock.js';
import { runningCluster } from './world/cluster.js';

/** web-2 returns after it has missed version 2, which it cannot install yet. */
async function returningNode({ timesOut = '', joinsFirst = false }) {
  const { world, clock, web, deploy } = await runningCluster(2);
  const [peer, node] = web;
  node.crash();
  await clock.run(minute);
  await deploy('2', { plan: { allowDowntime: true } });
  world.network.drops = ({ name, from, to }) => name === timesOut && [from, to].includes(node);
  node.refusal = 'no compiler';
  node.start();
  if (joinsFirst) node.missing.clear();
  await world.until(() => node.agent?.isStarted);
  return {
    peer,
    async servesWithin(ms: number) {
      await clock.run(ms, () => node.service().isServing);
      return node.service().isServing;
    },
  };
}

describe.for(['digest', 'survey'])('a returning node whose query %s times out', (timesOut) => {
  test('stays out while its peer serves, for about two minutes', async () => {
    const { servesWithin } = await returningNode({ timesOut });

    expect(await servesWithin(110 * second)).toBe(false);
    expect(await servesWithin(40 * second)).toBe(true);
  });

  test('serves once its peer has failed', async () => {
    const { peer, servesWithin } = await returningNode({ timesOut });
    expect(await servesWithin(30 * second)).toBe(false);

    peer.crash();

    expect(await servesWithin(25 * second)).toBe(true);
  });
});

test('a returning node stays out if its agent has joined before the plugin has started', async () => {
  const { servesWithin } = await returningNode({ timesOut: 'digest', joinsFirst: true });

  expect(await servesWithin(minute)).toBe(false);
});

test('nodes that return together do not wait for each other', async () => {
  const { world, web } = await runningCluster(2);
  world.network.drops = ({ name }) => name === 'digest' || name === 'survey';
  for (const machine of web) machine.crash(second);
  const isServed = () => web.some((machine) => machine.service().isServing);
  await world.until(() => web.every(({ agent }) => agent?.isStarted));
  expect(isServed()).toBe(false);

  await world.until(isServed, 12 * second);
});
