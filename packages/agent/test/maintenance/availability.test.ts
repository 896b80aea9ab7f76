import { expect, test } from 'vitest';
import { serviceKey } from '../../src/leases/holder.js';
import {
  command,
  finish,
  run,
  second,
  VirtualCluster,
  type VirtualNode,
} from './virtual-cluster.js';

/**
 * Leases `shop` on a node, as a rollout or a reconciliation does. Returns a function that releases
 * the lease.
 */
async function leaseToRollout(
  { running: { leases } }: VirtualNode,
  isPreemptible = false,
): Promise<() => void> {
  const scope = { keys: [serviceKey('shop')], services: ['shop'] } as const;
  const token = leases.queries.survey(scope).offer;
  const holder = {
    id: 'r',
    coordinator: 'ops',
    description: '"deploy shop 2" by bob',
    sinceMs: 0,
    isPreemptible,
  };
  await leases.queries.acquire({ ...scope, token, holder });
  return () => leases.queries.release({ token });
}

test.for(['start', 'retire'] as const)(
  '%s refuses to take out the last serving node, and notifies no other member',
  async (verb) => {
    const cluster = await VirtualCluster.start(3);
    cluster.web(2).services.set('shop', 'down');
    cluster.web(3).services.set('shop', 'empty');

    expect(await cluster.web(2).submit(command(verb, 'web-1'))).toEqual({
      status: 'refused',
      reason: expect.stringContaining(
        'web-1 is the last node that serves shop (web-2 is down, web-3 has nothing to serve)',
      ),
    });
    expect(cluster.nodes.flatMap(({ records }) => records)).toEqual([]);
    expect(cluster.web(2).audit).toMatchObject([{ signer: 'ada', result: 'refused' }]);
  },
);

test('a service that runs on one node needs -allow-downtime, however many others the node has', async () => {
  const cluster = await VirtualCluster.start(2);
  for (const node of cluster.nodes)
    for (let count = 0; count < 40; count += 1) node.services.set(`app-${count}`, 'serving');
  cluster.web(1).services.set('zoo', 'serving');

  expect(await cluster.web(2).submit(command('start', 'web-1'))).toMatchObject({
    reason: expect.stringContaining('serves zoo (no other live node runs it)'),
  });
  await cluster.web(2).submit(command('start', 'web-1', { allowDowntime: true }));
  expect(cluster.web(1).isDrained).toBe(true);
});

test('a node that serves nothing can be taken out, even if no other serves', async () => {
  const cluster = await VirtualCluster.start(2);
  for (const node of cluster.nodes) node.services.set('shop', 'down');

  expect(await cluster.web(2).submit(command('start', 'web-1'))).toMatchObject({ status: 'done' });
});

test.for([2, 3, 6])(
  'of %i commands that race for all nodes, some succeed and one node keeps serving',
  async (size) => {
    const cluster = await VirtualCluster.start(size);

    const replies = await finish(
      Promise.all(cluster.nodes.map((node) => node.begin(command('start', node.name)))),
    );

    expect(replies.map(({ status }) => status)).toContain('done');
    expect(cluster.nodes.map(({ isDrained }) => isDrained)).toContain(false);
  },
);

test('a node whose check has no result yet is not relied on', async () => {
  const cluster = await VirtualCluster.start(2);
  cluster.web(2).services.set('shop', 'pending');

  expect(await cluster.web(1).submit(command('start', 'web-1'))).toMatchObject({
    status: 'unsettled',
  });
});

test('a node that does not know its own maintenance yet is not relied on', async () => {
  const cluster = await VirtualCluster.start(2);
  await cluster.web(1).receive(command('start', 'web-2'));

  expect(await cluster.web(1).submit(command('start', 'web-1'))).toMatchObject({
    status: 'refused',
  });
});

test('a command waits for a rollout, also with -allow-downtime, and leaves no lease behind', async () => {
  const cluster = await VirtualCluster.start(2);
  const release = await leaseToRollout(cluster.web(2));
  const text = command('start', 'web-1', { allowDowntime: true });

  expect(await cluster.web(1).submit(text)).toEqual({
    status: 'waiting',
    reason: '"deploy shop 2" by bob is in progress',
  });
  release();
  expect(await cluster.web(1).submit(text)).toMatchObject({ status: 'done', isDrained: true });
  for (const { running } of cluster.nodes)
    expect(running.leases.holderOf([serviceKey('shop')])).toBeUndefined();
});

test('a command waits for a reconciling node only if no other node is serving', async () => {
  const cluster = await VirtualCluster.start(3);
  cluster.web(3).services.set('shop', 'changing');
  await leaseToRollout(cluster.web(3), true);

  expect(await cluster.web(1).submit(command('start', 'web-1'))).toMatchObject({ status: 'done' });
  expect(await cluster.web(1).submit(command('start', 'web-2'))).toMatchObject({
    status: 'waiting',
  });
});

test('extending or ending maintenance does not wait for a rollout', async () => {
  const cluster = await VirtualCluster.start(2);
  await cluster.web(2).submit(command('start', 'web-1'));
  await leaseToRollout(cluster.web(2));

  for (const verb of ['start', 'end'] as const) {
    await run(second);
    expect(await cluster.web(2).submit(command(verb, 'web-1'))).toMatchObject({ status: 'done' });
  }
});

test('a node that is listed as alive but unresponsive is not reported as drained', async () => {
  const cluster = await VirtualCluster.start(2);
  cluster.web(2).isMute = true;

  expect(await cluster.web(1).submit(command('start', 'web-2'))).toMatchObject({
    status: 'unsettled',
  });
  expect(cluster.web(1).records).toEqual([]);
});
