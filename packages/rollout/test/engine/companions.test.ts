// @module-tag ci

import { expect, test } from 'vitest';
import { StepError } from '../../src/resource/resource.js';
import { minute } from './world/clock.js';
import { runningCluster, statesOf } from './world/cluster.js';
import type { Machine } from './world/machine.js';

const versionOn = (machine: Machine) => machine.service().started.at(-1);

async function withWorkers(size: number, isDead: (machine: Machine) => boolean) {
  const cluster = await runningCluster(size);
  for (const machine of cluster.web) {
    const worker = {
      async check() {
        if (isDead(machine)) throw new StepError('it has exited');
      },
      output: async () => 'no such queue',
    };
    const companions = new Map([['shop.worker', worker]]);
    const resource = machine.engine().parts.host.resource('shop');
    Object.defineProperty(resource, 'companions', { value: companions });
  }
  return cluster;
}

test("a release whose worker doesn't start fails at the canary, with the worker's output", async () => {
  const { deploy, web } = await withWorkers(2, (machine) => versionOn(machine) === '2');

  const { nodes } = await deploy('2');

  expect(nodes[0]).toMatchObject({
    reason:
      "not healthy after 3 s (its 'health_timeout'): shop.worker: it has exited (rolled back to 1)",
    output: 'no such queue',
  });
  expect(web[1].service().started).toEqual(['1']);
});

test('a node returns to its pool although its worker is dead on both releases', async () => {
  const { deploy, web } = await withWorkers(2, () => true);

  expect((await deploy('2')).end?.reason).toMatch(/rolled back to 1\)$/);
  expect(web[0].service().isServing).toBe(true);
});

test('workers that die before the commit fail the rollout, and the nodes go back in turn', async () => {
  let isQueueDown = false;
  const { world, clock, begin, latest, web, versions } = await withWorkers(3, () => isQueueDown);
  const isSiteDown = () => web.every((machine) => !machine.service().isServing);
  const deploying = begin('shop', '2', { plan: { canary: 0, batch: '100%' } });
  await world.until(() => {
    const progress = latest();
    return progress?.version === '2' && statesOf(progress)['web-3'] === 'applying';
  });

  isQueueDown = true;
  await clock.run(5 * minute, isSiteDown);

  expect(isSiteDown()).toBe(false);
  expect((await deploying).end?.reason).toContain('after its switch: shop.worker: it has exited');
  expect(versions()).toEqual(['1', '1', '1']);
});

test('repeating a deploy restarts a node whose worker is dead', async () => {
  const isDead = (machine: Machine) =>
    machine.name === 'web-2' && machine.service().started.length === 1;
  const { deploy } = await withWorkers(2, isDead);

  expect(statesOf(await deploy('1'))).toEqual({ 'web-1': 'unchanged', 'web-2': 'done' });
});
