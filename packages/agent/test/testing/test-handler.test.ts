import { existsSync } from 'node:fs';
import { expect, test } from 'vitest';
import { z } from 'zod';
import { defineHandler } from '../../src/plugins/define-handler.js';
import { TestHandler, testMember } from '../../src/testing/index.js';

const greeter = defineHandler({
  name: 'greeter',
  options: z.object({ greeting: z.string().default('hello') }),
  setup({ log }) {
    log.info('ready');
    return { stop: () => log.info('stopped') };
  },
  async onMembers({ type, members }, { options, event, count }) {
    count(type, members.length);
    for (const { name } of members) await event('greet', `${options.greeting} ${name}`);
  },
  async onUser({ text }, { query, log }) {
    const asked = await query('load', text);
    for await (const { from, text } of asked.responses()) log.info(`${from}: ${text}`);
  },
  onQuery: ({ name }, { members }) => (name === 'count' ? String(members().length) : undefined),
});

test('a handler sees the members of the test cluster change, and what it sends is recorded', async () => {
  const web = testMember({ name: 'web-1', tags: { role: 'web' } });
  const handler = await TestHandler.start(greeter, { members: [web] });

  await handler.join(testMember({ name: 'db-1' }));
  await handler.fail('web-1');

  expect(handler.events).toEqual([
    { name: 'greet', payload: 'hello db-1' },
    { name: 'greet', payload: 'hello web-1' },
  ]);
  expect(handler.counters).toEqual({ 'member-join': 1, 'member-failed': 1 });
  expect(handler.member('web-1').status).toBe('failed');
  expect(await handler.query('count')).toBe('3');
  expect(await handler.query('other')).toBeUndefined();
  await handler.stop();
});

test('a handler gets the responses that the test provides for its queries', async () => {
  const handler = await TestHandler.start(greeter, { answer: () => ({ 'web-1': '0.5' }) });

  await handler.event('report', '1m');
  await handler.stop();

  expect(handler.queries).toEqual([{ name: 'load', payload: '1m' }]);
  expect(handler.log).toEqual(['INFO ready', 'INFO web-1: 0.5', 'INFO stopped']);
});

test('a handler sets and deletes tags of its node, but not those of the operator', async () => {
  const busyer = defineHandler({
    name: 'busyer',
    onUser: ({ text }, { setTag }) => setTag('busy', text || undefined),
  });
  const handler = await TestHandler.start(busyer, { tags: { role: 'web' } });

  await handler.event('busy', 'true');
  expect(handler.member('self').tags).toEqual({ role: 'web', busy: 'true' });
  await handler.event('busy');
  expect(handler.member('self').tags).toEqual({ role: 'web' });
  await handler.update('self', { busy: 'by hand' });
  await handler.event('busy');
  expect(handler.member('self').tags).toEqual({ busy: 'by hand' });
  await handler.stop();
});

test('an ongoing problem is visible until the handler clears it', async () => {
  const watcher = defineHandler({
    name: 'watcher',
    onUser: ({ text }, { problem }) => problem(text || undefined),
  });
  const handler = await TestHandler.start(watcher);

  await handler.event('try', 'connection refused');
  expect(handler.problem).toBe('connection refused');
  await handler.event('try');
  expect(handler.problem).toBeUndefined();
  await handler.stop();
});

test('invalid options are refused with their names', async () => {
  const options = { greeting: 7 } as unknown as { greeting: string };

  await expect(TestHandler.start(greeter, { options })).rejects.toThrow(/^greeting: /);
  await expect(TestHandler.start(greeter, options as object)).rejects.toThrow(
    "unknown key 'greeting' (plugin options belong under 'options')",
  );
});

test('the directory of a handler exists until it stops', async () => {
  const keeper = defineHandler({ name: 'keeper', onQuery: (_, { dir }) => dir });
  const handler = await TestHandler.start(keeper);

  const dir = String(await handler.query('where'));
  expect(existsSync(dir)).toBe(true);

  await handler.stop();
  expect(existsSync(dir)).toBe(false);
});

test('a plugin that an agent would refuse also fails in a test', async () => {
  const wrong = defineHandler({
    name: 'wrong',
    onUser: ({ name }, { event }) => event(name, new Map()),
    onQuery: () => ({ load: 1 }) as never,
  });
  const handler = await TestHandler.start(wrong);

  await expect(handler.event('deploy')).rejects.toThrow('payload must be a string or bytes');
  await expect(handler.query('load')).rejects.toThrow(
    'the result of onQuery must be a string or bytes, got object',
  );
  await handler.stop();
  const misspelled = defineHandler({
    name: 'misspelled',
    onUser() {},
    on: ['member-joined' as '*'],
  });
  await expect(TestHandler.start(misspelled)).rejects.toThrow(
    "unknown event 'member-joined' in 'on' (did you mean 'member-join'?)",
  );
});

test('a handler gets only the events in its `on`', async () => {
  const deployer = defineHandler({
    name: 'deployer',
    on: ['user:deploy'],
    onUser: ({ name }, { log }) => log.info(name),
  });
  const handler = await TestHandler.start(deployer);
  const configured = await TestHandler.start(deployer, { on: ['user:other'] });

  for (const each of [handler, configured]) {
    await each.event('deploy');
    await each.event('other');
  }

  expect(handler.log).toEqual(['INFO deploy']);
  expect(configured.log).toEqual(['INFO other']);
  await Promise.all([handler.stop(), configured.stop()]);
});

test('a plugin cannot exit the test process', async () => {
  const { exit } = process;
  const quitter = defineHandler({ name: 'quitter', onUser: () => process.exit(0) });
  const broken = defineHandler({ name: 'broken', onUser() {}, setup: () => process.exit(0) });
  const handlers = [await TestHandler.start(quitter), await TestHandler.start(quitter)];

  await expect(TestHandler.start(broken)).rejects.toThrow('must not call process.exit');
  for (const handler of handlers) {
    await expect(handler.event('quit')).rejects.toThrow('must not call process.exit');
    await handler.stop();
  }

  expect(process.exit).toBe(exit);
});
