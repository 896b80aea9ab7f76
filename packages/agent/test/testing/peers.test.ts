import { once } from 'node:events';
import { expect, test } from 'vitest';
import { Owners } from '../../src/experimental.js';
import { defineCall, defineHandler, z } from '../../src/plugin.js';
import { TestHandler, testMember } from '../../src/testing/index.js';

const tags = { role: 'cache' };
const members = [testMember({ name: 'other', tags })];

const cache = defineHandler({
  name: 'cache',
  setup({ self, request, onRequest, ownerOf, watchOwners, event, log }) {
    onRequest('get', async ({ text: key, from }) => {
      const owner = ownerOf(key, { tags })?.name ?? 'nobody';
      return owner === self.name ? `own for ${from}` : (await request(owner, 'get', key)).text;
    });
    watchOwners({ tags }, ({ members }) => {
      if (members.length === 0) throw new Error('no cache is left');
      log.info(`${members.length} caches`);
    });
    return { onSchedule: ({ scheduledAt }) => event('expire', { scheduledAt }, { to: tags }) };
  },
});

function keyOf(owner: string): string {
  const owners = new Owners([{ name: 'self' }, ...members]);
  return [...'abcdefghij'].find((key) => owners.ownerOf(key)?.name === owner) ?? '';
}

test("requests are delivered, and simulated members respond to the plugin's", async () => {
  const responders = { get: (_: unknown, member: string) => `from ${member}` };
  await using handler = await TestHandler.start(cache, { tags, members, responders });

  expect((await handler.request('get', keyOf('self'), { from: 'x' })).text).toBe('own for x');
  expect((await handler.request('get', keyOf('other'))).text).toBe('from other');
  expect(handler.requests).toEqual([{ member: 'other', name: 'get', payload: keyOf('other') }]);
});

test('a declared call is delivered, and one by key reaches a simulated owner', async () => {
  const size = defineCall({ name: 'size', input: z.string(), output: z.int() });
  const relay = defineHandler({
    name: 'relay',
    setup({ request, onRequest }) {
      onRequest(size, async (key) => 1 + (await request({ key, tags }, size, key)));
      return {};
    },
  });
  await using handler = await TestHandler.start(relay, { members, responders: { size: () => 4 } });

  expect(await handler.request(size, 'k')).toBe(5);
  expect(handler.requests).toEqual([{ member: 'other', name: 'size', payload: '"k"' }]);
  await expect(handler.request(size, 7 as never)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
});

test('requests fail as in a cluster', async () => {
  await using handler = await TestHandler.start(cache, { tags, members });

  await expect(handler.request('put')).rejects.toMatchObject({ code: 'NO_RESPONDER' });
  await expect(handler.request('get', keyOf('other'))).rejects.toMatchObject({
    code: 'REMOTE_ERROR',
    message: expect.stringContaining("to 'other' failed: the member has no responder"),
  });
});

test("aborting a request aborts its responder's signal", async () => {
  const started = Promise.withResolvers<AbortSignal>();
  const slow = defineHandler({
    name: 'slow',
    setup({ onRequest }) {
      onRequest('wait', ({ signal }) => {
        started.resolve(signal);
        return once(signal, 'abort');
      });
      return {};
    },
  });
  await using handler = await TestHandler.start(slow);
  const caller = new AbortController();
  const response = handler.request('wait', '', { signal: caller.signal });
  const signal = await started.promise;

  caller.abort(new Error('no longer needed'));

  await expect(response).rejects.toThrow('no longer needed');
  await expect.poll(() => signal.aborted).toBe(true);
});

test('a membership change resolves once the watchOwners listeners have run', async () => {
  await using handler = await TestHandler.start(cache, { tags, members });

  await handler.fail('other');

  expect(handler.log).toEqual(['INFO 2 caches', 'INFO 1 caches']);
  await expect(handler.update('self', {})).rejects.toThrow('no cache is left');
});

test('a scheduled run sends an event to some members, unless there are none', async () => {
  await using handler = await TestHandler.start(cache, { tags, members });

  await handler.schedule(60_000);

  expect(handler.events).toEqual([{ name: 'expire', payload: '{"scheduledAt":60000}', to: tags }]);
  await using alone = await TestHandler.start(cache);
  await expect(alone.schedule()).rejects.toThrow('no live member matches role=cache');
});
