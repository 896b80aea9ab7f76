// @module-tag ci
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster } from '@tserf/core';
import { describe, expect, test, vi } from 'vitest';
import { HandlerCluster } from '../handlers/handler-cluster.js';

const plugin = `
  import { once } from 'node:events';
  export default {
    name: 'shard',
    setup({ onRequest, request, ownersOf, watchOwners, event, log, options }) {
      const tags = { role: 'app' };
      onRequest('echo', (request) => ({ from: request.from, got: request.json() }));
      onRequest('throw', () => Promise.reject(new Error('disk full')));
      onRequest('wait', ({ signal }) => once(signal, 'abort').then(() => log.info('gave up')));
      onRequest('forward', ({ from, text }) =>
        request(from, text, 7, { timeoutMs: 60_000 }).then((response) => response.json(), ({ code }) => code));
      onRequest('owners', ({ text }) => ownersOf(text, { replicas: 2 }).map(({ name }) => name));
      onRequest('flush', () => event('flush', { all: true }, { to: tags }));
      watchOwners({ tags }, (current) => log.info('owners: ' + current.members.length));
    },
  };`;

const patient = { timeoutMs: 60_000 };
const soon = { timeout: 30_000 };

/** Starts an agent with the plugin, and an application that embeds the library. */
async function start(cluster: HandlerCluster, entry: object) {
  writeFileSync(join(cluster.dir, 'shard.mjs'), plugin);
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

describe('a plugin', { timeout: 120_000 }, () => {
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
      [{ where: { role: 'db' } }, 'NO_RESPONDER', 'is inactive'],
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
