// @module-tag ci
import type { Routing } from '@tserf/agent/experimental';
import { describe, expect, test } from 'vitest';
import { stateOf } from '../../src/executor/reports.js';
import { minute, second } from './world/clock.js';
import { runningCluster } from './world/cluster.js';

const used = { state: 'used', isIdle: false, isUnused: false } as const;
const rejected = { ...used, state: 'rejected', reason: 'lb rejects it' } as const;
const stranded = { ...used, state: 'stranded', reason: 'lb went silent' } as const;
const silent = { ...used, state: 'unknown', reason: 'lb is silent' } as const;

/** Deploys version 2, while the balancers' answer depends on the version that a node runs. */
async function deploy(size: number, byVersion: Record<string, Routing>, drainMs?: number) {
  const { world, web, client } = await runningCluster(size);
  const machines = web.slice(0, size);
  for (const machine of machines) {
    machine.routing = () => byVersion[machine.service().started.at(-1) ?? ''] ?? used;
    machine.pools = ['proxy on lb'];
    if (drainMs) Object.assign(machine.engine().parts.host.resource('shop') ?? {}, { drainMs });
  }
  const rollout = await world.finish(client.update('shop', '2'));
  const { end, nodes } = await world.finish(client.follow(rollout), 5 * minute);
  return { ...end, nodes, started: machines.map((machine) => machine.service().started.join()) };
}

test('a drain ends when the balancers have no requests left', async () => {
  const end = await deploy(2, { 1: { ...used, isIdle: true } }, 60 * minute);
  expect(end.result).toBe('succeeded');
});

test('a release that a balancer rejects fails at the canary', async () => {
  expect(await deploy(2, { 2: rejected })).toMatchObject({
    reason: expect.stringContaining('lb rejects it (rolled back to 1)'),
    started: ['1,2,1', '1'],
  });
});

test('nodes that one of several balancers rejects are fixed in turn', async () => {
  expect(await deploy(3, { 1: rejected })).toMatchObject({ result: 'succeeded' });
});

test('a rollout says why the nodes that have its version are not healthy', async () => {
  const { clock, web, deploy } = await runningCluster(1);
  web[0].routing = () => rejected;
  await clock.run(minute);

  expect((await deploy('1')).end?.reason).toMatch(/^no node is healthy on 1 \(web-1: lb rejects/);
});

test('a stranded node is no witness', async () => {
  expect(await deploy(2, { 2: stranded })).toMatchObject({
    code: 'last-serving-node',
    reason: expect.stringContaining('lb went silent'),
    started: ['1,2,1', '1'],
  });
});

test('stranded nodes do not wait for each other', async () => {
  expect(await deploy(2, { 1: stranded })).toMatchObject({ code: 'last-serving-node' });
});

test("a silent balancer does not roll back a service's only node", async () => {
  expect(await deploy(1, { 2: stranded })).toMatchObject({ started: ['1,2'] });
});

test.each<[Routing['state'], Routing, string]>([
  ['stranded', stranded, 'incomplete'],
  ['unknown', silent, 'incomplete'],
  ['excluded', { ...used, state: 'excluded', reason: 'lb leaves it out' }, 'succeeded'],
])('the result says that no balancer uses a node that is %s', async (_, routing, result) => {
  expect(await deploy(1, { 2: routing })).toMatchObject({
    result,
    nodes: [{ state: 'done', reason: routing.reason }],
  });
});

describe('a deploy whose balancer is silent', () => {
  async function unheard() {
    const cluster = await runningCluster(2);
    const answer = (routing: Routing) => {
      for (const machine of cluster.web) machine.routing = () => routing;
    };
    for (const machine of cluster.web) machine.pools = ['proxy on lb'];
    answer(silent);
    return { ...cluster, answer };
  }

  test('is incomplete, also when it is repeated, until the balancer confirms the nodes', async () => {
    const { web, deploy, answer } = await unheard();
    const incomplete = { code: 'traffic-unconfirmed', reason: 'web-1: lb is silent' };

    expect((await deploy('2')).end).toMatchObject(incomplete);
    expect((await deploy('2')).end).toMatchObject(incomplete);
    answer(used);
    expect((await deploy('2')).end?.result).toBe('succeeded');
    expect(web[1].service().started).toEqual(['1', '2']);
  });

  test('waits a little for it before the commit', async () => {
    const { world, clock, begin, latest, answer } = await unheard();
    const rollout = begin('shop', '2');
    await world.until(() => latest()?.nodes.every(({ state }) => state === 'done'), minute);

    await clock.run(5 * second);
    answer(used);

    expect((await world.finish(rollout)).end?.result).toBe('succeeded');
  });
});

test('a node that a balancer rejects is not in sync, and repeating the deploy restarts it', async () => {
  const { world, web, deploy } = await runningCluster(2);
  const { started } = web[0].service();
  web[0].routing = () => (started.length === 1 ? rejected : used);

  const state = await world.finish(stateOf(web[0].engine().parts, 'shop'));
  expect(state?.problem).toBe('lb rejects it');
  expect((await deploy('1')).end?.result).toBe('succeeded');
  expect(started).toEqual(['1', '1']);
});

test('the status of a node says that no balancer confirms it', async () => {
  const { world, web } = await runningCluster(1);
  web[0].routing = () => ({ ...used, state: 'unknown', reason: 'lb is not running' });

  const state = await world.finish(stateOf(web[0].engine().parts, 'shop'));

  expect(state?.warning).toBe('lb is not running');
});
