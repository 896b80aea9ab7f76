import { defineHandler, z } from '@tserf/agent/plugin';
import { TestHandler, testMember } from '@tserf/agent/testing';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { backEndOptions, checkBackEndOptions } from '../../../src/shared/pool/back-ends.js';
import { keepPool, type PoolTarget } from '../../../src/shared/pool/pool-keeper.js';

let servers: string[];
/** The addresses that the balancer uses. Undefined for a file. */
let inUse: string[] | undefined;
/** The app that each node lists in the inventory. */
let apps: Record<string, { name: string; owner?: string }>;

const target: PoolTarget = {
  name: 'target',
  intervalMs: 10_000,
  async apply(backEnds) {
    servers = backEnds.map(({ name, port }) => `${name}:${port}`);
    return true;
  },
};
const balancer: PoolTarget = {
  ...target,
  read: async () => ({
    state: 'up',
    servers: new Map(inUse?.map((address) => [address, { state: 'used' }])),
  }),
};
const worker = { name: 'shop.worker', owner: 'shop' };
const schema = z.strictObject(backEndOptions).superRefine(checkBackEndOptions);
const plugin = defineHandler({
  name: 'pool',
  options: schema,
  setup: (context) => keepPool(context, [inUse ? balancer : target]),
});

beforeEach(() => {
  servers = [];
  inUse = undefined;
  apps = {};
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
});
afterEach(() => vi.useRealTimers());

async function start(
  options: z.input<typeof schema>,
  nodes: Record<string, Record<string, string>>,
) {
  const members = Object.entries(nodes).map(([name, tags], index) =>
    testMember({ name, tags, address: `10.0.0.${index + 1}` }),
  );
  const inventory = () =>
    Object.entries(apps).map(([name, app]) => ({
      name,
      services: [{ ...app, condition: 'ready', version: '1' } as const],
    }));
  const handler = await TestHandler.start(plugin, { options, members, inventory });
  onTestFinished(() => handler.stop());
  await vi.advanceTimersByTimeAsync(300);
  return handler;
}

async function reported(handler: Awaited<ReturnType<typeof start>>) {
  await vi.advanceTimersByTimeAsync(5);
  const [{ target }] = await Promise.all([handler.pools(), vi.advanceTimersByTimeAsync(100)]);
  return target?.state === 'up' ? target.servers : [];
}

test('with only a service, the servers are the members that publish its port', async () => {
  apps = { worker };
  const handler = await start(
    { service: 'shop' },
    {
      a: { ports: 'blog:80,shop:81' },
      b: { ports: 'shop:82' },
      other: { ports: 'blog:80' },
      hostile: { ports: 'shop:99999,shop:1;x' },
      empty: { drain: 'shop' },
      worker: {},
    },
  );

  expect(servers).toEqual(['a:81', 'b:82']);
  expect(handler.problem).toBeUndefined();
});

test('a new port takes effect at once, without a drain', async () => {
  const handler = await start({ service: 'shop' }, { a: {} });
  for (const port of [81, 82]) {
    await handler.update('a', { ports: `shop:${port}` });
    await vi.advanceTimersByTimeAsync(5);
    expect(servers).toEqual([`a:${port}`]);
  }
});

test('a node that has the app but publishes no port is reported', async () => {
  apps = { b: { name: 'shop' } };
  const handler = await start({ service: 'shop' }, { a: { ports: 'shop:81' }, b: {} });

  expect(handler.problem).toMatch('b publishes no port for shop');
});

test("the pool's own port wins, and a node leaves once it is known to run only workers", async () => {
  const web = { role: 'web' };
  await start(
    { service: 'shop', select: web, port: 80 },
    { a: { ...web, ports: 'shop:81' }, serf: web, worker: web },
  );
  apps = { worker, serf: { name: 'shop.example.com' } };
  await vi.advanceTimersByTimeAsync(1_500);

  expect(servers).toEqual(['a:80', 'serf:80']);
});

test('a pool needs a service, or a port and a selection', async () => {
  await expect(schema.parseAsync({ select: {} })).rejects.toThrow("needs 'service'");
  await expect(schema.parseAsync({ service: 'shop', port: 80 })).rejects.toThrow("needs 'select'");
});

test.each(['drain', 'down'])('a server that stays despite its %s tag follows too', async (tag) => {
  const handler = await start({ service: 'shop' }, { a: { ports: 'shop:81' } });

  await handler.update('a', { ports: 'shop:82', [tag]: 'shop' });
  await vi.advanceTimersByTimeAsync(5);

  expect(servers).toEqual(['a:82']);
});

test('the old port is reported while the balancer uses it, and only for its own member', async () => {
  inUse = ['10.0.0.1:81', '10.0.0.1:91'];
  const handler = await start({ service: 'shop' }, { a: { ports: 'shop:81' } });
  const ports = async () => (await reported(handler)).map(({ address }) => address?.port);
  // The balancer has this address from before the plugin started.
  expect(await ports()).toEqual([91]);
  await handler.join(testMember({ name: 'b', address: '10.0.0.1', tags: { ports: 'shop:91' } }));

  await handler.update('a', { ports: 'shop:82' });
  expect(await ports()).toEqual([81, 91]);
  inUse.push('10.0.0.1:82');
  expect(await ports()).toEqual([81, 91]);
  inUse.shift();
  expect(await ports()).toEqual([82, 91]);
});

test('the way back is not confirmed while the move may yet take effect', async () => {
  inUse = ['10.0.0.1:81'];
  const handler = await start({ service: 'shop' }, { a: { ports: 'shop:81' } });
  vi.spyOn(balancer, 'apply').mockImplementationOnce(
    () => new Promise((resolve) => setTimeout(() => resolve(true), 1_000)),
  );
  await handler.update('a', { ports: 'shop:82' });
  await vi.advanceTimersByTimeAsync(5);

  await handler.update('a', { ports: 'shop:81' });
  const during = await reported(handler);
  await vi.advanceTimersByTimeAsync(1_000);

  expect(during).toMatchObject([{ state: 'checking', address: { port: 82 } }]);
  expect(await reported(handler)).toMatchObject([{ address: { port: 81 }, followsPort: true }]);
});

test('a port in a file counts as fixed', async () => {
  const handler = await start({ service: 'shop' }, { a: { ports: 'shop:81' } });

  expect(await reported(handler)).toEqual([
    { node: 'a', state: 'used', address: { host: '10.0.0.1', port: 81 } },
  ]);
});
