// node --test
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Cluster } from '@tserf/core';
import { TestNetwork } from '@tserf/core/testing';
import { afterHandoff, ownedValues } from './handoff.ts';
import { serveQuota, tags, take, takeQuota } from './quota.ts';

const limit = 1_000_000;
const customers = Array.from({ length: 300 }, (_, index) => `customer-${index}`);

async function startServer(network: TestNetwork, node: string): Promise<Cluster> {
  const cluster = await network.start({ node, tags });
  serveQuota(cluster, limit);
  return cluster;
}

/** Starts these servers, and a member that only calls them. Each customer has taken 1. */
async function startService(network: TestNetwork, names: readonly string[]) {
  const servers = await Array.fromAsync(names, (name) => startServer(network, name));
  const client = await network.start({ node: 'client' });
  await network.agreement();
  const taken = new Map<string, number>();
  /** Takes 1, and checks that all earlier ones have counted exactly once. */
  async function takeOne(customer: string): Promise<void> {
    taken.set(customer, (taken.get(customer) ?? 0) + 1);
    assert.equal(limit - (await takeQuota(client, customer)), taken.get(customer), customer);
  }
  const takeFromAll = () => Promise.all(customers.map(takeOne));
  await takeFromAll();

  async function underLoad(change: () => Promise<unknown>): Promise<void> {
    let isOver = false;
    const load = customers.slice(0, 30).map(async (customer) => {
      for (; !isOver; await sleep(1)) await takeOne(customer);
    });
    const changed = change()
      .then(() => network.agreement())
      .finally(() => {
        isOver = true;
      });
    await Promise.all([...load, changed]);
    await takeFromAll();
  }
  return { servers, client, underLoad };
}

test('a customer cannot exceed the limit', async () => {
  await using network = new TestNetwork();
  const server = await startServer(network, 'a');

  assert.equal(await takeQuota(server, 'ada', limit - 1), 1);
  await assert.rejects(takeQuota(server, 'ada', 2), { code: 'OVER_QUOTA' });
  await assert.rejects(takeQuota(server, 'ada', -1), { code: 'INVALID_INPUT' });
  assert.equal(await takeQuota(server, 'ada'), 0);
});

test('no count is lost or doubled when servers are added', async () => {
  await using network = new TestNetwork();
  const { underLoad } = await startService(network, ['a', 'b']);

  await underLoad(() => Promise.all(['c', 'd'].map((name) => startServer(network, name))));
});

test('nor in a rolling restart on a slow network', async () => {
  await using network = new TestNetwork();
  const { servers, underLoad } = await startService(network, ['a', 'b', 'c']);
  network.delay('a', 'b', 20);

  await underLoad(async () => {
    for (const server of servers) {
      await server.releaseKeys();
      await server.close();
      await startServer(network, server.name);
    }
  });
});

test('nor if the only server stops just before another starts', async () => {
  await using network = new TestNetwork();
  const { servers, client } = await startService(network, ['a']);

  await Promise.all([servers[0]?.close(), startServer(network, 'b')]);

  assert.equal(await takeQuota(client, 'customer-0'), limit - 2);
});

test('nor if responses of the handoff are lost', async () => {
  await using network = new TestNetwork();
  const { servers, underLoad } = await startService(network, ['a', 'b']);
  const lose = () => network.loseNextResponse({ request: 'quota.handoff', from: 'a' });

  await underLoad(async () => {
    await Promise.all([lose(), lose(), lose(), lose(), startServer(network, 'c')]);
    await Promise.all([lose(), lose(), lose(), lose(), servers[0]?.close()]);
  });
});

test('large values move in pages, of which any may be lost, and deleted ones stay away', async () => {
  await using network = new TestNetwork();
  const first = await network.start({ node: 'a', tags });
  const before = ownedValues<string>(first, 'texts', tags);
  const textOf = (key: string) => key.padEnd(12_000, '€');
  for (const key of [...customers, 'deleted'])
    await afterHandoff(async () => before.update(key, () => textOf(key)));
  before.update('deleted', () => undefined);
  const after = ownedValues<string>(await network.start({ node: 'b', tags }), 'texts', tags);
  for (let index = 0; index < 10; index += 1)
    setTimeout(() => network.loseNextResponse({ from: 'a' }), 40 * index).unref();

  await first.releaseKeys();

  for (const key of customers)
    assert.equal(await afterHandoff(async () => after.get(key)), textOf(key));
  assert.equal(after.get('deleted'), undefined);
});

test('a take whose response is lost fails, and counts once', async () => {
  await using network = new TestNetwork();
  const { client } = await startService(network, ['a', 'b']);
  void network.loseNextResponse({ request: take });

  await assert.rejects(takeQuota(client, 'ada'), { code: 'UNREACHABLE', mayHaveRun: true });

  assert.equal(await takeQuota(client, 'ada'), limit - 2);
});

test('a crash loses the counts of that server, and no others', async () => {
  await using network = new TestNetwork();
  const { client } = await startService(network, ['a', 'b', 'c']);
  const expected = customers.map((key) => (client.ownerOf(key, { tags })?.name === 'b' ? 1 : 2));

  void network.crash('b');
  const left = await Promise.all(customers.map((customer) => takeQuota(client, customer)));

  assert.deepEqual(
    left.map((each) => limit - each),
    expected,
  );
});

test('each side of a partition counts for itself, and the busier one prevails', async () => {
  await using network = new TestNetwork();
  const a = await startServer(network, 'a');
  const b = await startServer(network, 'b');

  await network.partition(['a'], ['b']);
  await takeQuota(a, 'ada');
  await takeQuota(a, 'ada');
  assert.equal(await takeQuota(b, 'ada'), limit - 1);
  await network.heal();

  assert.equal(await takeQuota(b, 'ada'), limit - 3);
});
