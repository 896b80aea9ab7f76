import { expect, onTestFinished, test } from 'vitest';
import {
  defineHandler,
  defineProtocol,
  type HandlerContext,
  nodesWithPlugin,
  nodesWithService,
  z,
} from '../../src/plugin.js';
import { TestHandler, type TestHandlerOptions, testMember } from '../../src/testing/index.js';

const members = [testMember({ name: 'a' }), testMember({ name: 'b' })];
const names = (nodes: readonly { name: string }[]) => nodes.map(({ name }) => name);

async function start(options: TestHandlerOptions<unknown> = {}) {
  let context!: HandlerContext;
  const plugin = defineHandler({
    name: 'backup',
    setup(given) {
      context = given;
    },
  });
  const handler = await TestHandler.start(plugin, { members, ...options });
  onTestFinished(() => handler.stop());
  return { handler, context };
}

test('every member runs the plugin, until it leaves', async () => {
  const { handler, context } = await start();

  await handler.fail('a');
  await handler.leave('b');
  await handler.join(testMember({ name: 'c' }));

  expect(nodesWithPlugin(await context.inventory(), 'backup')).toMatchObject([
    { name: 'a', isAlive: false },
    { name: 'c', isAlive: true },
    { name: 'self', isAlive: true },
  ]);
});

test('a test describes nodes as the inventory returns them', async () => {
  const nodes = [
    { name: 'a', plugins: [], services: [{ name: 'shop', condition: 'ready' }] },
    { name: 'b', isAlive: false, hasShutDown: true },
  ] as const;
  const { context } = await start({ inventory: () => nodes });

  const inventory = await context.inventory();

  expect(inventory.slice(0, 2)).toMatchObject(nodes);
  expect(names(nodesWithPlugin(inventory, 'backup'))).toEqual(['b', 'self']);
});

test("the inventory and the status have the plugin's own services and warnings", async () => {
  const { context } = await start({ members: [] });

  context.services.report('shop');
  context.services.warn('disk', 'nearly full');

  expect(names(nodesWithService(await context.inventory(), 'shop'))).toEqual(['self']);
  expect(await context.status()).toMatchObject({
    services: [{ name: 'shop', state: 'ok' }],
    nodes: [{ warnings: [{ name: 'disk', message: 'nearly full' }] }],
  });
});

test('only the live members that a query names respond to it', async () => {
  const { queries } = defineProtocol({
    plugin: 'other',
    queries: { get: { permission: 'read', input: z.object({}), output: z.string() } },
  });
  const everyone = () => ({ a: 'x', b: 'x', c: 'x' });
  const { handler, context } = await start({ reply: everyone, answer: everyone });
  await handler.fail('b');
  const nodes = ['a', 'b'];

  const senders: string[] = [];
  for await (const { from } of context.ask(queries.get, {}, { nodes })) senders.push(from);
  const query = await context.query('get', '', { filterNodes: nodes });
  for await (const { from } of query.responses()) senders.push(from);

  expect(senders).toEqual(['a', 'a']);
});
