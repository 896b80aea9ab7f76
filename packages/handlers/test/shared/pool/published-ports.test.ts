import { defineHandler, z } from '@tserf/agent/plugin';
import { TestHandler, testMember } from '@tserf/agent/testing';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { backEndOptions, checkBackEndOptions } from '../../../src/shared/pool/back-ends.js';
import { keepPool, type PoolTarget } from '../../../src/shared/pool/pool-keeper.js';

let servers: string[];
/** The app that each node lists in the inventory. */
let apps: Record<string, string>;

const target: PoolTarget = {
  name: 'target',
  intervalMs: 10_000,
  async apply(backEnds) {
    servers = backEnds.map(({ name, port }) => `${name}:${port}`);
    return true;
  },
};
const schema = z.strictObject(backEndOptions).superRefine(checkBackEndOptions);
const plugin = defineHandler({
  name: 'pool',
  options: schema,
  setup: (context) => keepPool(context, [target]),
});

beforeEach(() => {
  servers = [];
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
  const status = () => ({
    inventory: Object.entries(apps).map(([node, name]) => ({
      node,
      services: [{ name, condition: 'ready', version: '1' } as const],
    })),
  });
  const handler = await TestHandler.start(plugin, { options, members, status });
  onTestFinished(() => handler.stop());
  await vi.advanceTimersByTimeAsync(300);
  return handler;
}

test('with only a service, the servers are the members that publish its port', async () => {
  apps = { worker: 'shop.worker' };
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
  apps = { b: 'shop' };
  const handler = await start({ service: 'shop' }, { a: { ports: 'shop:81' }, b: {} });

  expect(handler.problem).toMatch('b publishes no port for shop');
});

test("the pool's own port wins, and a node leaves once it is known to run only workers", async () => {
  const web = { role: 'web' };
  await start(
    { service: 'shop', select: web, port: 80 },
    { a: { ...web, ports: 'shop:81' }, serf: web, worker: web },
  );
  apps = { worker: 'shop.worker' };
  await vi.advanceTimersByTimeAsync(1_500);

  expect(servers).toEqual(['a:80', 'serf:80']);
});

test('a pool needs a service, or a port and a selection', async () => {
  await expect(schema.parseAsync({ select: {} })).rejects.toThrow("needs 'service'");
  await expect(schema.parseAsync({ service: 'shop', port: 80 })).rejects.toThrow("needs 'select'");
});
