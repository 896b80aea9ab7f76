// @module-tag ci
import { once } from 'node:events';
import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster, defineCall, ResponderError } from '@tserf/core';
import { describe, expect, test, vi } from 'vitest';
import { z } from 'zod';
import { HandlerCluster } from '../handlers/handler-cluster.js';

const plugin = `
  import { once } from 'node:events';
  import { createReadStream } from 'node:fs';
  export default {
    name: 'shard',
    setup({ onRequest, request, requestStream, ownersOf, watchOwners, event, log, options }) {
      const tags = { role: 'app' };
      onRequest('echo', (request) => ({ from: request.from, got: request.json() }));
      onRequest('throw', () => Promise.reject(new Error('disk full')));
      onRequest('wait', ({ signal }) => once(signal, 'abort').then(() => log.info('gave up')));
      onRequest('forward', ({ from, text }) =>
        request(from, text, 7, { timeoutMs: 60_000 }).then((response) => response.json(), ({ code }) => code));
      onRequest('sometimes', ({ text }) => (text === 'hang' ? new Promise(() => {}) : text));
      onRequest('fan out', async ({ from }) =>
        (await Promise.all(Array.from({ length: 3_000 }, () => request(from, 'double', 1, { timeoutMs: 60_000 })))).length);
      onRequest('pass', ({ from, text, signal }) => request(from, text, '', { timeoutMs: 60_000, signal }));
      onRequest('relay', async function* ({ from, text }) {
        try {
          for await (const item of requestStream(from, text, '', { timeoutMs: 60_000 })) yield { got: item.text };
        } catch (error) {
          throw new Error(error.code + ' ' + error.mayHaveRun);
        }
      });
      onRequest('file', ({ text }) => createReadStream(text));
      onRequest('owners', ({ text }) => ownersOf(text, { replicas: 2 }).map(({ name }) => name));
      onRequest('flush', () => event('flush', { all: true }, { to: tags }));
      watchOwners({ tags }, (current) => log.info('owners: ' + current.members.length));
    },
  };`;

const patient = { timeoutMs: 60_000 };
const soon = { timeout: 30_000 };

/** Starts an agent with the plugin, and an application that embeds the library. */
async function start(cluster: HandlerCluster, entry: object, source = plugin) {
  writeFileSync(join(cluster.dir, 'shard.mjs'), source);
  const agent = await cluster.start('agent', [{ use: './shard.mjs', ...entry }]);
  await vi.waitFor(() => expect(agent.handlers()[0]?.state).not.toBe('starting'), soon);
  const app = await Cluster.start({
    node: 'app',
    bind: '127.0.0.1:0',
    tags: { role: 'app' },
    thread: false,
    join: [`127.0.0.1:${agent.bindAddress.port}`],
  });
  await vi.waitFor(() => expect(agent.members()).toHaveLength(2), soon);
  return {
    agent,
    app,
    send: (name: string, payload?: string | object) => app.request('agent', name, payload, patient),
    [Symbol.asyncDispose]: () => app.shutdown(),
  };
}

const declaring = `
  import { defineCall, ResponderError, z } from '@tserf/agent/plugin';
  const half = defineCall({ name: 'half', input: z.int(), output: z.int() });
  const countTo = defineCall({ name: 'count', input: z.int(), item: z.int() });
  export default {
    name: 'declaring',
    setup({ onRequest, request, requestStream }) {
      const app = { key: 'k', tags: { role: 'app' } };
      onRequest(half, (value) => request(app, half, value).catch((error) => {
        throw error instanceof ResponderError ? error : new ResponderError('SAW_' + error.code);
      }));
      onRequest(countTo, (to) => requestStream(app, countTo, to));
    },
  };`;

describe('a plugin', { timeout: 120_000 }, () => {
  test.each([false, true])(
    'shares declared calls with an application (thread: %s)',
    async (thread) => {
      await using cluster = new HandlerCluster();
      symlinkSync(
        join(import.meta.dirname, '../../../../node_modules'),
        join(cluster.dir, 'node_modules'),
      );
      await using started = await start(cluster, { thread }, declaring);
      const { agent, app } = started;
      const half = defineCall({ name: 'half', input: z.number(), output: z.number() });
      const countTo = defineCall({ name: 'count', input: z.int(), item: z.int() });
      app.onRequest(half, (value) => {
        if (value < 0) throw new ResponderError('NEGATIVE', 'below zero');
        return value / 2;
      });
      app.onRequest(countTo, async function* (to) {
        yield* [1, 2];
        if (to > 2) throw new ResponderError('TOO_FAR');
      });
      const halfOf = (value: number) => app.request('agent', half, value, patient);
      const count = (to: number) =>
        Array.fromAsync(app.requestStream('agent', countTo, to, patient));

      expect(await halfOf(4)).toBe(2);
      await expect(halfOf(-4)).rejects.toMatchObject({ code: 'NEGATIVE', message: 'below zero' });
      await expect(halfOf(3)).rejects.toMatchObject({ code: 'SAW_INVALID_RESPONSE' });
      await expect(halfOf(0.5)).rejects.toMatchObject({ code: 'INVALID_INPUT', mayHaveRun: false });
      expect(await count(2)).toEqual([1, 2]);
      await expect(count(3)).rejects.toMatchObject({ code: 'TOO_FAR' });
      expect(agent.handlers()[0]?.failed).toBe(0);
    },
  );

  test.each([false, true])(
    'works with an application that embeds the library (thread: %s)',
    async (thread) => {
      await using cluster = new HandlerCluster();
      await using started = await start(cluster, { thread, concurrency: 2 });
      const { agent, app, send } = started;
      app.onRequest('double', (request) => 2 * Number(request.json()));
      const events: unknown[] = [];
      app.on('user', (event) => events.push([event.from, event.json()]));

      expect((await send('echo', { key: 1 })).json()).toEqual({ from: 'app', got: { key: 1 } });
      await expect(send('throw')).rejects.toMatchObject({
        code: 'REMOTE_ERROR',
        message: expect.stringContaining('disk full'),
      });
      expect(agent.handlers()).toMatchObject([{ failed: 1 }]);
      expect((await send('forward', 'double')).text).toBe('14');
      expect((await send('forward', 'missing')).text).toBe('NO_RESPONDER');
      expect((await send('owners', 'key')).json()).toEqual(
        app.ownersOf('key').map(({ name }) => name),
      );
      await send('flush');
      await vi.waitFor(() => expect(events).toEqual([['agent', { all: true }]]), soon);
      await cluster.untilLogged('shard: owners: 1');

      await cluster.reload('agent', []);

      await expect(send('echo', {})).rejects.toMatchObject({ code: 'NO_RESPONDER' });
    },
  );

  test.each([false, true])('streams in both directions (thread: %s)', async (thread) => {
    await using cluster = new HandlerCluster();
    await using started = await start(cluster, { thread, concurrency: 2 });
    const { app } = started;
    let open = 0;
    for (const name of ['endless', 'short', 'broken'])
      app.onRequest(name, async function* () {
        open += 1;
        try {
          for (let index = 0; index < 3 || name === 'endless'; index += 1) yield index;
          if (name === 'broken') throw new Error('disk full');
        } finally {
          open -= 1;
        }
      });
    const relay = (name: string) => app.requestStream('agent', 'relay', name, patient);
    const items = await Array.fromAsync(relay('short'), (item) => item.json());
    expect(items).toEqual([{ got: '0' }, { got: '1' }, { got: '2' }]);
    await expect(Array.fromAsync(relay('broken'))).rejects.toThrow('REMOTE_ERROR true');
    await expect(Array.fromAsync(relay('missing'))).rejects.toThrow('NO_RESPONDER false');
    for (let count = 0; count < 10; count += 1) {
      const file = app.requestStream('agent', 'file', join(cluster.dir, 'missing'), patient);
      await expect(file.next()).rejects.toThrow('ENOENT');
    }
    expect(cluster.log.join()).not.toContain('Uncaught');
    for await (const _ of relay('endless')) break;
    await vi.waitFor(() => expect(open).toBe(0), soon);

    const endless = relay('endless');
    await endless.next();
    await cluster.reload('agent', []);

    await expect(Array.fromAsync(endless)).rejects.toThrow("plugin 'shard' was stopped");
    await vi.waitFor(() => expect(open).toBe(0), soon);
  });

  test.each([false, true])('cancels, and waits for room (thread: %s)', async (thread) => {
    await using cluster = new HandlerCluster();
    await using started = await start(cluster, { thread });
    const { agent, app, send } = started;
    const aborter = new AbortController();
    const aborted = Promise.withResolvers();
    app.onRequest('double', () => 2);
    app.onRequest('wait', ({ signal }) => {
      aborter.abort();
      return once(signal, 'abort').then(aborted.resolve);
    });

    const passed = app.request('agent', 'pass', 'wait', {
      timeoutMs: 600_000,
      signal: aborter.signal,
    });
    await expect(passed).rejects.toMatchObject({ name: 'AbortError' });
    await aborted.promise;

    expect((await send('fan out')).json()).toBe(3_000);
    expect(agent.handlers()).toMatchObject([{ failed: 0 }]);
  });

  test("a responder that hangs takes only its caller's slots, and only while that waits", async () => {
    await using cluster = new HandlerCluster();
    await using started = await start(cluster, {});
    const { agent, app } = started;
    for (let count = 0; count < 40; count += 1)
      agent.peers
        .request('agent', 'sometimes', 'hang', { timeoutMs: 600_000 })
        .catch(() => undefined);
    const hang = () => app.request('agent', 'sometimes', 'hang', { timeoutMs: 1_000 });
    await Promise.allSettled(Array.from({ length: 100 }, hang));

    expect((await started.send('sometimes', 'x')).text).toBe('x');
  });

  test("applies its entry's rules to requests, even after a reload", async () => {
    await using cluster = new HandlerCluster();
    await using started = await start(cluster, {});
    const { agent, send } = started;
    const reload = async (entry: object) => {
      await cluster.reload('agent', [{ use: './shard.mjs', ...entry }]);
      await vi.waitFor(() => expect(agent.handlers()[0]?.state).not.toBe('starting'), soon);
    };

    for (const [entry, code, reason] of [
      [{ from: { role: 'ci' } }, 'REFUSED', "does not match the handler's 'from'"],
      [{ signed: true }, 'REFUSED', 'cannot be signed'],
      [{ where: { drain: 'true' } }, 'NO_RESPONDER', 'is inactive'],
      [{ where: { role: 'db' } }, 'NO_RESPONDER', 'has no responder'],
    ] as const) {
      await reload(entry);
      const expected = { code, message: expect.stringContaining(reason) };
      await expect(send('echo', {})).rejects.toMatchObject(expected);
    }
    await reload({ from: { role: 'app' }, timeout: '10ms' });
    await send('wait');
    await cluster.untilLogged('shard: gave up');
  });
});
