import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { defineHandler, z } from '@tserf/agent/plugin';
import { TestHandler, type TestInventoryNode, testMember } from '@tserf/agent/testing';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { backEndOptions } from '../../../src/shared/pool/back-ends.js';
import { keepPool, type PoolTarget } from '../../../src/shared/pool/pool-keeper.js';
import { serviceBehind, serviceProblem } from '../../../src/shared/pool/pool-report.js';

/** The number of servers that the target received in each call. */
let sizes: number[];
let failure: string | undefined;
const target: PoolTarget = {
  name: 'target',
  intervalMs: 10_000,
  async apply(backEnds) {
    sizes.push(backEnds.length);
    if (failure !== undefined) throw new Error(failure);
    return true;
  },
};

const plugin = defineHandler({
  name: 'pool',
  options: z.strictObject(backEndOptions),
  setup: (context) => keepPool(context, [target]),
});

beforeEach(() => {
  sizes = [];
  failure = undefined;
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
});
afterEach(() => vi.useRealTimers());

const member = (number: number) =>
  testMember({ name: `web-${number}`, address: `10.0.0.${number}`, tags: { role: 'web' } });
const start = (tags = {}) =>
  TestHandler.start(plugin, { options: { select: { role: 'web' }, port: 80 }, tags });

test('changes are debounced, for at most three seconds', async () => {
  const handler = await start();

  for (let number = 1; number <= 20; number += 1) {
    await handler.join(member(number));
    await vi.advanceTimersByTimeAsync(200);
  }
  await vi.advanceTimersByTimeAsync(300);

  expect(sizes).toEqual([15, 20]);
  await handler.stop();
});

test('select follows the same rules as -to', async () => {
  const options = (name: string) => ({ options: { select: { role: 'web', name }, port: 80 } });
  await expect(TestHandler.start(plugin, options('web-('))).rejects.toThrow(
    'select: invalid pattern name=web-(',
  );
  const handler = await TestHandler.start(plugin, options('web-[1-3]'));

  await handler.join(member(1), member(2), { ...member(3), tags: { role: 'db' } }, member(10));
  await vi.advanceTimersByTimeAsync(300);

  expect(sizes).toEqual([2]);
  await handler.stop();
});

test('an agent that knows only itself waits until it has joined the cluster', async () => {
  const handler = await start({ role: 'web' });
  await handler.update('self', { role: 'web', version: '2' });
  await vi.advanceTimersByTimeAsync(2_900);
  expect(sizes).toEqual([]);

  await handler.join(member(1));
  await vi.advanceTimersByTimeAsync(300);

  expect(sizes).toEqual([2]);
  await handler.stop();
});

test('a pool names its service from the start, even if its balancer hangs', async () => {
  const hanging = defineHandler({
    name: 'pool',
    options: z.strictObject(backEndOptions),
    setup: (context) => keepPool(context, [{ ...target, read: () => new Promise(() => {}) }]),
  });
  await using handler = await TestHandler.start(hanging, { options: { service: 'shop' } });
  await vi.advanceTimersByTimeAsync(20_000);

  const pools = handler.pools();
  await vi.advanceTimersByTimeAsync(11_000);

  expect(await pools).toMatchObject({ target: { service: 'shop', state: 'unknown' } });
});

test('a server without an agent stays used only while it accepts connections', async () => {
  vi.useRealTimers();
  const app = createServer().listen(0, '127.0.0.1');
  await once(app, 'listening');
  const { port } = app.address() as AddressInfo;
  const servers = new Map([[`127.0.0.1:${port}`, { state: 'used' } as const]]);
  const unchecked = defineHandler({
    name: 'pool',
    options: z.strictObject(backEndOptions),
    setup: (context) =>
      keepPool(context, [{ ...target, read: async () => ({ state: 'up', servers }) }]),
  });
  await using handler = await TestHandler.start(unchecked, {
    options: { select: { role: 'web' }, port },
  });
  const web = { ...member(1), address: '127.0.0.1' };
  const pool = () =>
    expect.poll(async () => (await handler.pools())['target'], { timeout: 20_000 });
  await handler.join(web);
  await pool().toMatchObject({ servers: [{ state: 'used' }] });

  await handler.fail(web.name);
  await pool().toMatchObject({ servers: [{ state: 'used' }] });
  app.close();

  await pool().toMatchObject({ servers: [{ state: 'rejected' }] });
}, 60_000);

test('a failure is retried periodically until the plugin stops', async () => {
  failure = 'no connection';
  const handler = await start();
  await handler.join(member(1));
  await vi.advanceTimersByTimeAsync(20_300);
  expect(sizes).toHaveLength(3);
  expect(handler.problem).toBe('target: no connection');

  failure = undefined;
  await vi.advanceTimersByTimeAsync(10_000);
  expect(handler.problem).toBeUndefined();

  await handler.stop();
  await vi.advanceTimersByTimeAsync(100_000);
  expect(sizes).toHaveLength(4);
});

test('a drain bypasses the debounce', async () => {
  const handler = await start();
  await handler.join(member(1), member(2));
  await vi.advanceTimersByTimeAsync(300);

  await handler.update('web-2', { role: 'web', drain: 'shop' });
  await handler.update('web-1', { role: 'web', version: '2' });
  await vi.advanceTimersByTimeAsync(1);

  expect(sizes).toEqual([2, 1]);
  await handler.stop();
});

test('when the plugin stops, it puts back only the servers that are drained for a change', async () => {
  const restore = vi.fn();
  const restoring = defineHandler({
    name: 'pool',
    options: z.strictObject(backEndOptions),
    setup: (context) => keepPool(context, [{ ...target, restore }]),
  });
  const handler = await TestHandler.start(restoring, {
    options: { select: { role: 'web' }, port: 80 },
    reply({ nodes: [node = ''] = [] }) {
      const availability = node === 'web-3' ? 'drained' : 'changing';
      return { [node]: { offer: 'x', services: [{ name: 'shop', availability }] } };
    },
  });
  await handler.join(member(1), member(2), member(3), member(4));
  await vi.advanceTimersByTimeAsync(300);
  await handler.update('web-2', { role: 'web', drain: 'shop' });
  await handler.update('web-3', { role: 'web', drain: 'shop' });
  await handler.update('web-4', { role: 'web', drain: 'true' });
  await vi.waitFor(() => expect(sizes.at(-1)).toBe(1));

  await handler.stop();

  expect(restore.mock.lastCall?.[0]).toMatchObject([{ name: 'web-2' }]);
});

test.each([
  [['shop'], ['disk', 'web'], 'shop'],
  [['shop', 'blog'], ['web'], 'web'],
  [['shop', 'blog'], [], undefined],
  [[], ['disk'], undefined],
])('with the apps %j and the checks %j, an unnamed pool is for %s', (apps, checks, expected) => {
  const services = [
    ...apps.map((name) => ({ name, condition: 'ready', version: '1' }) as const),
    ...checks.map((name) => ({ name, condition: 'ready' }) as const),
  ];
  const inventory = [{ name: 'web-1', isAlive: true, services }];
  expect(serviceBehind({ select: { role: 'web' } }, [member(1)], inventory)).toBe(expected);
});

test.each([
  [undefined, ['shop', 'blog'], /several apps.*one of: blog, shop/],
  ['web', ['shop'], /no member runs web.*one of: shop/],
  ['shop', ['shop', 'blog'], /none/],
  [undefined, ['shop'], /none/],
  ['web', [], /none/],
])('with the service %s and the apps %j, the problem is %s', (service, apps, expected) => {
  const services = apps.map((name) => ({ name, condition: 'ready', version: '1' }) as const);
  const inventory = [{ name: 'web-1', isAlive: true, services }];
  const options = { select: { role: 'web' }, service };
  expect(serviceProblem(options, [member(1)], inventory) ?? 'none').toMatch(expected);
});

test('a service that is only a published port needs a check', () => {
  const members = [{ ...member(1), tags: { ports: 'admin:9000' } }];
  const shop = { name: 'shop', condition: 'ready', version: '1' } as const;
  const problemWith = (...checks: { name: string; condition: 'ready' }[]) =>
    serviceProblem({ service: 'admin' }, members, [
      { name: 'web-1', isAlive: true, services: [shop, ...checks] },
    ]);

  expect(problemWith()).toContain("add an 'uptime' check named admin on web-1");
  expect(problemWith({ name: 'admin', condition: 'ready' })).toBeUndefined();
});

test.for([
  { balanced: ['10.0.0.1:8000'], expected: [8500] },
  { balanced: ['10.0.0.1:8000', '10.0.0.2:8000'], expected: [] },
  { balanced: [], expected: [] },
])(
  'a restarted pool whose only known member is down moves $balanced to $expected',
  async ({ balanced, expected }) => {
    let ports: number[] = [];
    const balancer: PoolTarget = {
      ...target,
      async apply(backEnds) {
        ports = backEnds.map(({ port }) => port);
        return true;
      },
      read: async () => ({
        state: 'up',
        servers: new Map(balanced.map((address) => [address, { state: 'used' }])),
      }),
    };
    const restarted = defineHandler({
      name: 'pool',
      options: z.strictObject(backEndOptions),
      setup: (context) => keepPool(context, [balancer]),
    });
    const handler = await TestHandler.start(restarted, { options: { service: 'shop' } });

    await handler.join({ ...member(1), tags: { down: 'shop', ports: 'shop:8500' } });
    await vi.advanceTimersByTimeAsync(300);

    expect(ports).toEqual(expected);
    await handler.stop();
  },
);

describe('with a stopped service', () => {
  const stopped = { name: 'shop', condition: 'empty', stop: { by: 'ada', atMs: 5 } } as const;
  const running = (startedMs?: number) =>
    ({ name: 'shop', condition: 'ready', startedMs }) as const;

  /** `web-1` serves alone. Then `web-2` stops, and `web-3` joins with the service running. */
  async function serversAfter(canBeEmpty: boolean, later: readonly TestInventoryNode[]) {
    let names: string[] = [];
    const apply: PoolTarget['apply'] = async (backEnds) => {
      names = backEnds.map(({ name }) => name);
      return true;
    };
    const pool = defineHandler({
      ...plugin,
      setup: (context) => keepPool(context, [{ ...target, canBeEmpty, apply }]),
    });
    const inventory: TestInventoryNode[] = [];
    const options = { service: 'shop' };
    const handler = await TestHandler.start(pool, { options, inventory: () => inventory });
    onTestFinished(() => handler.stop());
    const serving = (number: number) => ({ ...member(number), tags: { ports: 'shop:80' } });
    await handler.join(serving(1));
    await vi.advanceTimersByTimeAsync(300);
    inventory.push({ name: 'web-2', services: [stopped] }, ...later);
    await handler.join({ ...member(2), tags: { drain: 'shop' } }, serving(3));
    await vi.advanceTimersByTimeAsync(300);
    return names;
  }

  test('a pool leaves out the nodes that have not heard of the stop', async () => {
    expect(await serversAfter(true, [{ name: 'web-3', services: [running(4)] }])).toEqual([]);
  });

  test('a pool that cannot be empty keeps its last server, but adds none', async () => {
    expect(await serversAfter(false, [])).toEqual(['web-1']);
  });

  test.for([true, false])('a node that a start has reached gets visitors (%s)', async (can) => {
    expect(await serversAfter(can, [{ name: 'web-3', services: [running(6)] }])).toEqual(['web-3']);
  });

  test('the word of an absent node, which may have missed a start, removes nobody', async () => {
    const later = [{ name: 'web-2', isAlive: false }];

    expect(await serversAfter(true, later)).toEqual(['web-1', 'web-3']);
  });
});
