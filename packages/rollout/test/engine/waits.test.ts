// @module-tag ci
import { describe, expect, test } from 'vitest';
import { minute, second } from './world/clock.js';
import { emptyCluster, runningCluster, setWaits } from './world/cluster.js';

test.for([
  ['serving', 2, '2', 1],
  ['rolled back before it has served again', 2, 'bad-at-once', 1],
  ['rolled back after it has served again', 2, 'bad-later', 2],
  ['empty', 2, '2', 0],
  ['down', 2, '2', 0],
  ['the only one', 1, '2', 0],
] as const)(
  'a node that is %s waits only for the drains that it needs',
  async ([state, size, version, drains]) => {
    const { clock, web, deploy } = await (state === 'empty' ? emptyCluster : runningCluster)(size);
    setWaits([web[0]], { drainMs: minute });
    if (state === 'down') web[0].service().sicken('until restarted');
    await clock.run(20 * second);
    const beganMs = clock.nowMs;

    await deploy(version);

    expect(web[0].service().started).toContain(version);
    expect(Math.floor((clock.nowMs - beganMs) / minute)).toBe(drains);
  },
);

describe('while a batch is being watched', () => {
  test.for([1, 0])('one more starts, once the version is proven (-canary=%i)', async (canary) => {
    const { clock, web, begin, versions } = await runningCluster(4);
    setWaits(web, { healthyForMs: minute });

    void begin('shop', '2', { plan: { canary } });

    await clock.run(55 * second);
    expect(versions()).toEqual(['2', '1', '1', '1']);
    await clock.run(55 * second);
    expect(versions()).toEqual(['2', '2', '2', '1']);
  });

  test.for([
    ['all nodes but one witness', [], '2'],
    ['all nodes whose versions overlap', ['shop'], '1'],
  ] as const)('a rollback goes on to %s', async ([, overlapping, last]) => {
    const { clock, web, client, deploy, versions } = await runningCluster(4, { overlapping });
    await deploy('2');
    setWaits(web, { healthyForMs: minute });

    void client.rollback('shop');
    await clock.run(55 * second);

    expect(versions()).toEqual(['1', '1', '1', last]);
  });

  test('cancel takes the nodes back without delay, but one batch at a time', async () => {
    const { world, clock, web, client, versions } = await runningCluster(4);
    setWaits(web.slice(1), { healthyForMs: 60 * minute });
    const rollout = await world.finish(client.update('shop', '2'));
    await clock.run(minute);
    expect(versions()).toEqual(['2', '2', '2', '1']);

    void client.operator.control('cancel', 'shop', rollout);
    await clock.run(minute, () => web.filter((each) => !each.service().isServing).length > 1);

    expect(versions()).toEqual(['1', '1', '1', '1']);
  });
});
